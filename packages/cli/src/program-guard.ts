import type { ChildProcess, spawn } from "node:child_process";

/**
 * Ends child processes when this process is killed. The guard receives the process groups on its input. When that
 * closes, it sends SIGTERM to the remaining groups, and SIGKILL after 5 s.
 */
const script = `
groups=' '
while read -r sign group; do
  case $sign in
    +) groups="$groups$group " ;;
    -) groups="\${groups%% $group *} \${groups#* $group }" ;;
  esac
done
signal() { for group in $groups; do kill -s "$1" -- "-$group" && alive=1; done 2>/dev/null; }
alive=; signal TERM
for second in 1 2 3 4 5; do
  [ "$alive" ] || exit 0
  sleep 1
  alive=; signal 0
done
signal KILL
`;

/** A guard that dies is replaced, unless it cannot run at all, for example without a shell. */
const replacementsMax = 3;

/** One small process, started before the first program and running until this process ends. */
export class ProgramGuard {
  private readonly groups = new Set<number>();
  private guard: ChildProcess | undefined;
  private replaced = 0;

  constructor(private readonly spawnProcess: typeof spawn) {
    this.start();
  }

  add(group: number): void {
    this.groups.add(group);
    if (this.guard) this.print(`+ ${group}\n`);
    else this.start();
  }

  delete(group: number): void {
    if (this.groups.delete(group)) this.print(`- ${group}\n`);
  }

  private start(): void {
    if (this.replaced > replacementsMax) return;
    // In its own session, because Ctrl-C is not for it. Nothing waits for it, and it uses no directory.
    const guard = this.spawnProcess("/bin/sh", ["-c", script], {
      stdio: ["pipe", "ignore", "ignore"],
      detached: true,
      cwd: "/",
    });
    this.guard = guard;
    guard.unref();
    (guard.stdin as unknown as { unref(): void }).unref();
    const onExit = (): void => {
      if (this.guard !== guard) return;
      this.guard = undefined;
      this.replaced++;
      if (this.groups.size > 0) this.start();
    };
    guard.once("error", onExit);
    guard.once("exit", onExit);
    guard.stdin?.on("error", () => {});
    for (const group of this.groups) this.print(`+ ${group}\n`);
  }

  private print(line: string): void {
    this.guard?.stdin?.write(line);
  }
}
