// The repairs of `corvo verify --repair`. None of them can lose acknowledged data.

import { corvoVersion } from "@corvo/protocol/formats";
import { replaceFooter } from "../archive/footer.js";
import type { ArchiveScan } from "../archive/scan.js";
import { type Disk, writeWholeFile } from "../disk/disk.js";
import { type DirectoryIdentity, encodeIdentity } from "../format/identity.js";
import { type FoundSlots, HardStateFile, type LogEnd } from "../log/hard-state.js";
import { eraseTornWrite } from "../log/segment-log-open.js";
import type { LogScan } from "../log/segment-log-scan.js";
import type { VerifyProblem } from "./report.js";

/** Each method repairs one kind of problem, and records in the problem what it has done. */
export class Repairer {
  constructor(private readonly disk: Disk) {}

  async identity(problem: VerifyProblem, identity: DirectoryIdentity, engineLevel: number): Promise<void> {
    await writeWholeFile(this.disk, "identity", encodeIdentity(identity, { engineLevel, writtenBy: corvoVersion }));
    done(problem, "restored from the headers of the log segments");
  }

  /** Removes a torn end in the same way as the server does at start. */
  async torn(problem: VerifyProblem, torn: NonNullable<LogScan["torn"]>): Promise<void> {
    await eraseTornWrite(this.disk, torn);
    done(problem, `removed: ${torn.end - torn.offset} bytes from offset ${torn.offset} on were overwritten with zeros`);
  }

  /** Copies the intact slot of the hard state over the damaged one. */
  async slot(problem: VerifyProblem, identity: DirectoryIdentity, slots: FoundSlots, intact: LogEnd): Promise<void> {
    await (await HardStateFile.open({ disk: this.disk, identity }, slots, intact)).close();
    done(problem, `rewritten: term ${intact.term}, vote ${intact.vote}`);
  }

  async footer(problem: VerifyProblem, scan: ArchiveScan, seed: number): Promise<void> {
    const file = await this.disk.open(problem.path, "write");
    try {
      await replaceFooter(file, scan, seed);
      await file.sync();
    } finally {
      await file.close();
    }
    done(problem, `rebuilt from ${scan.index.count + scan.values} records`);
  }

  async setAside(problem: VerifyProblem, because: string): Promise<void> {
    await this.disk.rename(problem.path, `${problem.path}.damaged`);
    await this.disk.syncDirectory("snapshots");
    done(problem, `renamed to ${problem.path}.damaged: ${because}`);
  }
}

function done(problem: VerifyProblem, repair: string): void {
  problem.repair = repair;
  problem.repaired = true;
  problem.next = "nothing: the server can now start with this directory";
}
