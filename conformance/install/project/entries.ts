// Makes the compiler read the declarations of every entry point that needs no peer.
export * as sdk from "@corvo/sdk";
export * as admin from "@corvo/sdk/admin";
export * as withoutServer from "@corvo/sdk/testing";
export * as web from "@corvo/sdk/web";
export * as testing from "@corvo/testing";
