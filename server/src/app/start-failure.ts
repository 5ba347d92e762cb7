// Turns a startup error into a message and a hint that tells the operator what to do.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { OtherVersion } from "@corvo/protocol/formats";
import { LogEndLost, WrongDirectory } from "@corvo/storage";
import { BackupError } from "../backup/continuous/errors.js";
import { clusterFileName } from "../cluster/cluster-file.js";
import { Conflict } from "../cluster/conflict.js";
import type { ServerOptions } from "../config/options.js";

/** Tells an operator why the server could not start (`message`), and what to do next (`hint`). */
export interface StartFailure {
  message: string;
  hint: string;
}

/** The error that Node.js throws for a failed system call. */
type SystemError = NodeJS.ErrnoException & { address?: string; port?: number; hostname?: string };

type Addresses = Partial<Pick<ServerOptions, "cluster" | "shards" | "healthBind">>;

const checkHint = (dir: string): string =>
  existsSync(join(dir, clusterFileName))
    ? `if the cluster's other nodes are running, move ${dir} away and start this node with --join to copy their data; otherwise run corvo verify ${dir}`
    : `make a copy of ${dir}, then run corvo verify ${dir} to see what is damaged`;
const anotherPlace = "use another directory with --data-dir";

export function startFailure(cause: Error, options: Pick<ServerOptions, "dataDir"> & Addresses): StartFailure {
  if (
    cause instanceof BackupError ||
    cause instanceof Conflict ||
    cause instanceof OtherVersion ||
    cause instanceof WrongDirectory
  )
    return { message: cause.message, hint: cause.hint };
  if (cause.name === "JoinRefused")
    return {
      message: cause.message,
      hint: "the node has not stored any data yet; fix the problem, then start it again",
    };
  if (cause.name === "NodeTooOld")
    return { message: cause.message, hint: "the data is unharmed; start the version that the other nodes run" };
  if (cause.name === "RejoinRefused")
    return {
      message: cause.message,
      hint: `check this machine's disk and memory, then move ${options.dataDir} away and start the node with --join`,
    };
  if ((cause as SystemError).code === "ERR_DLOPEN_FAILED")
    return {
      message: `cannot load a native library: ${cause.message}`,
      hint: "if that folder is mounted with noexec, set CORVO_CACHE_DIR to a folder that allows programs to run",
    };
  return (
    ofAddress(cause, options) ??
    ofDirectory(cause, options.dataDir) ??
    ofContent(cause, options.dataDir) ?? {
      message: cause.message,
      hint: "see the log above, or use --log-level debug",
    }
  );
}

function ofAddress(
  { code, syscall, address, port, hostname }: SystemError,
  { cluster, shards = 1, healthBind }: Addresses,
): StartFailure | undefined {
  const peerBind = cluster?.peerBind;
  const ofShard = (port ?? 0) - (peerBind?.port ?? 0);
  const isPeerPort = peerBind !== undefined && ((ofShard >= 0 && ofShard < shards) || hostname === peerBind.host);
  const isHealthPort = healthBind !== undefined && (port === healthBind.port || hostname === healthBind.host);
  const [flag, anyHost] = isPeerPort
    ? ["--raft-bind", ":9000"]
    : isHealthPort
      ? ["--health-bind", ":8079"]
      : ["--bind", ":8080"];
  if (syscall === "getaddrinfo")
    return {
      message: `${flag}: host "${hostname}" does not exist (${code})`,
      hint: `use an address of this machine, or only the port: ${flag} ${anyHost}`,
    };
  if (syscall !== "listen") return undefined;
  const where = `${address?.includes(":") ? `[${address}]` : address}:${port}`;
  const ports = isPeerPort && shards > 1 ? `; ${shards} shards need ${shards} consecutive ports` : "";
  switch (code) {
    case "EADDRINUSE":
      return {
        message: `${where} is in use (${code})`,
        hint: `stop the process that uses this port, or choose another address with ${flag}${ports}`,
      };
    case "EADDRNOTAVAIL":
      return {
        message: `this machine has no address ${address} (${code})`,
        hint: `use an address of this machine, or only the port: ${flag} ${anyHost}`,
      };
    case "EACCES":
      return {
        message: `this user has no permission to listen on ${where} (${code})`,
        hint: `ports below 1024 need root privileges; choose a higher port with ${flag}`,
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
      return {
        message: `${place} cannot be created because a file with that name exists (${code})`,
        hint: anotherPlace,
      };
    case "ENOENT":
      return { message: `${place} cannot be created (${code})`, hint: anotherPlace };
    case "EACCES":
    case "EPERM":
    case "EROFS":
      return {
        message: `this user has no write permission for ${place} (${code})`,
        hint: `make the user that runs Corvo the owner of the directory, or ${anotherPlace}`,
      };
    case "ENOSPC":
    case "EDQUOT":
      return { message: `no disk space for ${place} (${code})`, hint: `free some space, or ${anotherPlace}` };
    case "EMFILE":
    case "ENFILE":
      return {
        message: `too many files are open (${code})`,
        hint: "raise the open file limit, for example with ulimit -n 65536",
      };
    case "EIO":
      return {
        message: `the disk that holds ${place} reported an I/O error (${code})`,
        hint: "check the system log, and replace the disk",
      };
  }
  return undefined;
}

const ofData = new Set(["DataDirectoryError", "LogDamaged", "SnapshotDamaged", "RecoveryError"]);

function ofContent(cause: Error, dataDir: string): StartFailure | undefined {
  const { name, message } = cause;
  if (!ofData.has(name)) return undefined;
  if (cause instanceof LogEndLost)
    return {
      message,
      hint: `make a copy of ${dataDir}, then restore a backup. To continue without the lost data instead, start once with --durable=false, stop the server, and start it as usual`,
    };
  return { message, hint: checkHint(dataDir) };
}
