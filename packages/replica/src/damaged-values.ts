// Decides whether a copy of the archive may leave out a damaged value. A node without peers cannot repair the value, and
// would otherwise be unable to make a backup or to add a node until the value's job has expired.

import type { Engine } from "@corvo/engine";
import type { ArchiveDamaged, ExportOptions } from "@corvo/storage";

/** Thrown if a copy of the archive would lack a value that an unfinished job needs. */
export class NeededValueDamaged extends Error {
  override name = "NeededValueDamaged";

  constructor(jobId: string, cause: ArchiveDamaged) {
    super(
      `The stored data of the unfinished job ${jobId} is damaged (${cause.message}). Cancel or delete that job, and try again.`,
      { cause },
    );
  }
}

/** Returns a `skipDamagedValue` that leaves out the values of finished and deleted jobs, and throws for the others. */
export function skipUnneededValues(
  engine: Pick<Engine, "liveJobWithValueIn">,
  onSkipped: (damage: ArchiveDamaged) => void = () => {},
): ExportOptions["skipDamagedValue"] {
  return (damage, end) => {
    const jobId = engine.liveJobWithValueIn(damage.segment, damage.offset, end);
    if (jobId !== undefined) throw new NeededValueDamaged(jobId, damage);
    onSkipped(damage);
    return true;
  };
}
