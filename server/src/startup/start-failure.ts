import { existsSync } from "node:fs";
import { join } from "node:path";
import { LogEndLost } from "@corvo/storage";
import { clusterFileName } from "../cluster/cluster-file.js";
import type { Bind } from "./cluster-options.js";
import type { ServerOptions } from "./options.js";

/** Why a server could not start, for people: a sentence, and the next step. */
export interface StartFailure {
  message: string;
  hint: string;
}

/** Error of a system call. */
type SystemError = NodeJS.ErrnoException & { address?: string; port?: number; hostname?: string };

const checkHint = (dir: string): string =>
  existsSync(join(dir, clusterFileName))
    ? `if the other nodes of its cluster run, they have the data: move ${dir} away and join again with --join; else check it: corvo verify ${dir}`
    : `copy ${dir}, then check it: corvo verify ${dir}`;
const anotherPlace = "use another directory with --data-dir";

export function startFailure(
  cause: Error,
  options: Pick<ServerOptions, "dataDir"> & Partial<Pick<ServerOptions, "cluster" | "shards">>,
): StartFailure {
  if (cause.name === "JoinRefused")
    return { message: cause.message, hint: "the node has stored nothing; solve this, then start it again" };
  if (cause.name === "ProgramTooOld")
    return { message: cause.message, hint: "a newer version of Corvo has written them; start that version" };
  if (cause.name === "RejoinRefused")
    return {
      message: cause.message,
      hint: `check its disk and memory; then move ${options.dataDir} away and join again with --join`,
    };
  return (
    ofAddress(cause, options.cluster?.peerBind, options.shards) ??
    ofDirectory(cause, options.dataDir) ??
    ofContent(cause, options.dataDir) ?? {
      message: cause.message,
      hint: "see the log above, or use --log-level debug",
    }
  );
}

function ofAddress(
  { code, syscall, address, port, hostname }: SystemError,
  peerBind: Bind | undefined,
  shards = 1,
): StartFailure | undefined {
  const ofShard = (port ?? 0) - (peerBind?.port ?? 0);
  const isPeerPort = peerBind !== undefined && ((ofShard >= 0 && ofShard < shards) || hostname === peerBind.host);
  const [flag, anyHost] = isPeerPort ? ["--raft-bind", ":9000"] : ["--bind", ":8080"];
  if (syscall === "getaddrinfo")
    return {
      message: `${flag}: host "${hostname}" does not exist (${code})`,
      hint: `use an address of this machine, or only the port: ${flag} ${anyHost}`,
    };
  if (syscall !== "listen") return undefined;
  const where = `${address?.includes(":") ? `[${address}]` : address}:${port}`;
  const ports = isPeerPort && shards > 1 ? `; ${shards} shards need ${shards} ports from there on` : "";
  switch (code) {
    case "EADDRINUSE":
      return {
        message: `${where} is in use (${code})`,
        hint: `stop the program that uses it, or use another address with ${flag}${ports}`,
      };
    case "EADDRNOTAVAIL":
      return {
        message: `this machine has no address ${address} (${code})`,
        hint: `use one of its addresses, or only the port: ${flag} ${anyHost}`,
      };
    case "EACCES":
      return {
        message: `this user has no permission to listen on ${where} (${code})`,
        hint: `ports below 1024 need root; use another one with ${flag}`,
      };
  }
  return undefined;
}

function ofDirectory({ code, path, syscall }: SystemError, dataDir: string): StartFailure | undefined {
  if (code === undefined || syscall === undefined) return undefined;
  const place = path === undefined || path === dataDir ? `the data directory ${dataDir}` : path;
  switch (code) {
    case "EEXIST":
    case "ENOTDIR":
      return { message: `${place} cannot be created because a file has this name (${code})`, hint: anotherPlace };
    case "ENOENT":
      return { message: `${place} cannot be created (${code})`, hint: anotherPlace };
    case "EACCES":
    case "EPERM":
    case "EROFS":
      return {
        message: `this user has no write permission for ${place} (${code})`,
        hint: `make the server's user its owner, or ${anotherPlace}`,
      };
    case "ENOSPC":
    case "EDQUOT":
      return { message: `no disk space for ${place} (${code})`, hint: `free some space, or ${anotherPlace}` };
    case "EMFILE":
    case "ENFILE":
      return { message: `too many files are open (${code})`, hint: "raise the limit: ulimit -n 65536" };
    case "EIO":
      return {
        message: `the disk of ${place} has errors (${code})`,
        hint: "check the system log, and do not use this disk any more",
      };
  }
  return undefined;
}

const ofData = new Set(["DataDirectoryError", "LogDamaged", "ArchiveDamaged", "SnapshotDamaged", "RecoveryError"]);

function ofContent(cause: Error, dataDir: string): StartFailure | undefined {
  const { name, message } = cause;
  if (!ofData.has(name)) return undefined;
  if (/ is in use by /.test(message)) return { message, hint: `stop that server, or ${anotherPlace}` };
  if (/its format is \d+|version \d+ of the header is unknown|is not one of a snapshot of this version/.test(message))
    return { message, hint: "it was written by a newer version of Corvo; start that version, or restore a backup" };
  if (/the data have one shard/.test(message))
    return {
      message,
      hint: "to divide them: corvo backup FILE, then corvo restore FILE --data-dir NEW --raft-shards N",
    };
  if (/--raft-shards/.test(message)) return { message, hint: `the number of shards never changes; or ${anotherPlace}` };
  if (cause instanceof LogEndLost || /--durable=false/.test(message))
    return {
      message,
      hint: `copy ${dataDir}, then restore a backup, or continue without the lost data: start once with --durable=false, stop the server, and start it as usual`,
    };
  return { message, hint: checkHint(dataDir) };
}
