/** The version of Corvo that these pages were built with. */
declare const pageVersion: string;
