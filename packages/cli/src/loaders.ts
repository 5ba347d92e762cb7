type Server = typeof import("@corvo/server");
type Bench = typeof import("@corvo/bench");
type Storage = typeof import("@corvo/storage");
type Yaml = typeof import("yaml");
type Postgres = typeof import("pg");
type Sqlite = typeof import("better-sqlite3");
type OpenId = typeof import("openid-client");

/** Modules that are loaded on demand, so that small commands start fast. */
export interface Loaders {
  server(): Promise<Pick<Server, "serverFlags" | "runServer" | "resolveServerOptions">>;
  backups(): Promise<Pick<Server, "restoreDirectory" | "examineBackupFile" | "RestoreWarnings" | "recoverCluster">>;
  bench(): Promise<Pick<Bench, "runBench">>;
  storage(): Promise<Pick<Storage, "verifyDataDirectory">>;
  yaml(): Promise<Pick<Yaml, "parseDocument">>;
  openid(): Promise<OpenId>;
  postgres(): Promise<Pick<Postgres, "Client">>;
  sqlite(): Promise<Sqlite>;
}
