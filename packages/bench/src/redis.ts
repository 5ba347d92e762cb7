import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { connect } from "node:net";
import { freePort } from "./free-port.js";
import type { Program } from "./program.js";
import { wait } from "./test-bed.js";

/** A Redis server that writes every change to disk before it answers, like Corvo. The caller stops it. */
export class Redis {
  private constructor(
    private readonly child: ChildProcess,
    readonly port: number,
  ) {}

  static async start({ command, args = [] }: Program, home: string): Promise<Redis> {
    mkdirSync(home, { recursive: true });
    const port = await freePort();
    const flags = `--port ${port} --bind 127.0.0.1 --save  --appendonly yes --appendfsync always`.split(" ");
    const child = spawn(command, [...args, ...flags, "--dir", home], { stdio: "ignore" });
    const redis = new Redis(child, port);
    while (!(await redis.say("PING").catch(() => "")).startsWith("+PONG")) {
      if (child.exitCode !== null) throw new Error(`${command} ended with exit code ${child.exitCode}`);
      await wait(20);
    }
    return redis;
  }

  /** Jobs that are only there to be done need not be on disk one by one. */
  async filled(fill: () => Promise<unknown>): Promise<void> {
    await this.say("FLUSHALL");
    await this.say("CONFIG SET appendfsync no");
    await fill();
    await this.say("CONFIG SET appendfsync always");
  }

  async stop(): Promise<void> {
    const exit = once(this.child, "exit");
    this.child.kill("SIGKILL");
    await exit;
  }

  private async say(command: string): Promise<string> {
    const socket = connect(this.port, "127.0.0.1");
    socket.write(`${command}\r\n`);
    try {
      const answer = String((await once(socket, "data"))[0]);
      if (answer.startsWith("-")) throw new Error(`Redis refused ${command}: ${answer}`);
      return answer;
    } finally {
      socket.destroy();
    }
  }
}
