import type { ServerFlag } from "./flag.js";

/** Who may call the server, from where and how often. */
export const accessFlags: readonly ServerFlag[] = [
  {
    name: "admin-password",
    kind: "text",
    default: "",
    description:
      "a credential with the role admin; turns on authentication. CORVO_ADMIN_PASSWORD is safer than the command line",
  },
  {
    name: "insecure-open",
    kind: "bool",
    default: "false",
    description: "without a key or admin password, give every client admin access; false: only clients on this machine",
  },
  {
    name: "cors-origins",
    kind: "text",
    default: "",
    description:
      "origins whose web pages may call the server, for example https://app.example.com,https://b.example.com; *: all origins",
  },
  {
    name: "trusted-proxies",
    kind: "text",
    default: "",
    description:
      "addresses and networks of proxies, for example 10.0.0.0/8,::1; their X-Forwarded-For header contains the client's address",
  },
  {
    name: "rate-limit-enabled",
    kind: "bool",
    default: "false",
    description:
      "limit the requests of each key, or of each address while there are no keys; implied by the other --rate-limit flags",
  },
  {
    name: "rate-limit-read-rps",
    kind: "int",
    default: "2000",
    max: 1_000_000_000,
    description: "reads per second and client; 0 or less: 2000",
  },
  {
    name: "rate-limit-read-burst",
    kind: "int",
    default: "4000",
    max: 1_000_000_000,
    description: "burst of reads; 0 or less: 4000",
  },
  {
    name: "rate-limit-write-rps",
    kind: "int",
    default: "1000",
    max: 1_000_000_000,
    description: "writes per second and client; 0 or less: 1000",
  },
  {
    name: "rate-limit-write-burst",
    kind: "int",
    default: "2000",
    max: 1_000_000_000,
    description: "burst of writes; 0 or less: 2000",
  },
];
