import { execFileSync } from "node:child_process";
import { appendFileSync, existsSync, mkdirSync, mkdtempSync, rmdirSync, rmSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cleanUpFromHere, cleanUps } from "../../../server/test/clean-up.js";
import { available } from "../../../tools/testing/available.js";

/** Runs a program to its end. Throws with its messages if it fails. */
export const run = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });

/** EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH (linux/ext4.h): nothing more reaches the device. Node cannot call `ioctl`. */
const shutDown =
  "import fcntl, os, struct, sys; fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack('I', 2))";

/** A small ext4 file system on a device in memory. It can be filled, and it can lose its power. */
export class Disk {
  private readonly image: string;

  /** Makes it and mounts it at `path`, which must not exist. */
  constructor(
    readonly path: string,
    bytes: number,
  ) {
    const memory = `${path}.device`;
    this.image = join(memory, "image");
    for (const dir of [path, memory]) mkdirSync(dir);
    run("mount", "-t", "tmpfs", "-o", `size=${2 * bytes}`, "corvo-test", memory);
    cleanUps.push(() => run("umount", "--lazy", memory));
    run("mkfs.ext4", "-q", "-m", "0", "-b", "4096", "-J", "size=4", this.image, `${bytes / 1024}k`);
    this.mount();
    cleanUps.push(() => run("umount", "--lazy", path));
  }

  /** The journal is written only when a program syncs, so a power cut finds as much as possible to lose. */
  private mount(): void {
    run("mount", "-o", "loop,commit=600,noinit_itable", this.image, this.path);
  }

  /** Loses all that was not synced, and comes back as after a boot. No program may have a file of it open. */
  cutPower(): void {
    run("python3", "-S", "-c", shutDown, this.path);
    run("umount", this.path);
    // Every mount namespace that any program has created meanwhile has a copy of the mount. Removing the mount point
    // detaches those copies. Until the last one has gone, `mount` would return the dead file system.
    rmdirSync(this.path);
    mkdirSync(this.path);
    for (let tries = 0; run("losetup", "--associated", this.image) !== ""; tries++) {
      if (tries === 600) throw new Error(`${this.path} is still mounted in another namespace`);
      run("sleep", "0.05");
    }
    this.mount();
  }

  /** Syncs all files, so that a power cut does not undo what a test has done to them. */
  sync(): void {
    run("sync", "--file-system", this.path);
  }

  /** Takes all space that is left. */
  fill(): void {
    const ballast = join(this.path, "ballast");
    const { bavail, bsize } = statfsSync(this.path);
    try {
      run("fallocate", "--length", String(bavail * bsize), ballast);
    } catch (cause) {
      if (!existsSync(ballast)) throw cause; // else the node took some space meanwhile, and the file has the rest
    }
    try {
      for (;;) appendFileSync(ballast, Buffer.alloc(bsize));
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code !== "ENOSPC") throw cause;
    }
  }

  free(): void {
    rmSync(join(this.path, "ballast"), { force: true });
    this.sync(); // ext4 uses freed blocks again only when its journal has them
  }
}

/** Whether this process may make disks: it needs Linux, root, loop devices, `mkfs.ext4` and Python. */
export async function canMakeDisks(): Promise<boolean> {
  if (!available("root on Linux", process.platform === "linux" && process.getuid?.() === 0)) return false;
  const cleanUp = cleanUpFromHere();
  const folder = mkdtempSync(join(tmpdir(), "corvo-disk-"));
  cleanUps.push(() => rmSync(folder, { recursive: true }));
  try {
    new Disk(join(folder, "disk"), 32 * 1024 * 1024).cutPower();
    return true;
  } catch (error) {
    return available(`ext4 on loop devices (${error})`, false);
  } finally {
    await cleanUp();
  }
}
