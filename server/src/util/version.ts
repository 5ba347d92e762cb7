/** Versions of this server and of its API. */
export const serverVersion = "0.5.0";
export const apiVersion = "0.5.0";
