// Decides which calls and types are for everyday use, and which are administrative. An SDK exports the everyday ones
// from its main package and the others from `admin`, so that a beginner can find the few that matter.
//
// An everyday call changes one job or batch, or works with the application's schedules. Every other call is
// administrative, including those of a new service. A type is administrative if only administrative calls use it.

const everydayServices = ["JobService", "OutputService", "ScheduleService"];
const everydayMethods = ["SealBatch", "DeleteSignals"];
const administrativeMethods = ["NextRuns"];

/** The generated types that hand-written calls use. The types of their fields follow from them. */
const typesOfHandWrittenCalls = {
  everyday: ["JobInfo", "Event", "EventType", "StepKind", "StepState"],
  administrative: ["Restored", "FoundJobs", "BulkResult"],
};

/** A group that has calls for both audiences needs a description of each part. */
const docsOfSplitGroups = {
  batches: {
    everyday: "Creates and seals batches, which enqueue a callback when all their jobs have finished.",
    administrative: "Reads batches, chains, dependencies and child jobs.",
  },
  schedules: { administrative: "Previews when a schedule or a cron expression runs." },
};

const isEveryday = ({ method }) =>
  everydayMethods.includes(method.name) ||
  (everydayServices.includes(method.parent.name) && !administrativeMethods.includes(method.name));

/**
 * Splits the model into two models of the same shape, `everyday` and `administrative`. Their `types` and `wordTypes` are
 * the ones that they declare, and `usedTypes` also has the everyday types that administrative calls use.
 */
export function splitByAudience(model) {
  const allTypes = [...model.types, ...model.wordTypes];
  const part = (audience, declaredElsewhere = []) => {
    const includes = (call) => isEveryday(call) === (audience === "everyday");
    const groups = model.groups
      .map((group) => ({
        ...group,
        doc: docsOfSplitGroups[group.name]?.[audience] ?? group.doc,
        calls: group.calls.filter(includes),
      }))
      .filter(({ name, calls }) => name === "" || calls.length > 0);
    const used = new Set();
    const use = (name) => {
      const type = allTypes.find((one) => one.name === name);
      if (!type || used.has(type)) return;
      used.add(type);
      for (const value of type.values ?? []) use(value.codec.typeName);
    };
    typesOfHandWrittenCalls[audience].forEach(use);
    for (const { options } of audience === "everyday" ? [model.jobs, ...model.jobs.messages] : [])
      for (const { codec } of options) use(codec.typeName);
    for (const { args, options, result } of groups.flatMap(({ calls }) => calls))
      for (const value of [...args, ...options, result]) use(value?.codec.typeName);
    const declares = (type) => used.has(type) && !declaredElsewhere.includes(type);
    const [types, wordTypes] = [model.types.filter(declares), model.wordTypes.filter(declares)];
    return { ...model, groups, types, wordTypes, usedTypes: model.types.filter((type) => used.has(type)) };
  };
  const everyday = part("everyday");
  const everydayTypes = [...everyday.types, ...everyday.wordTypes];
  const administrative = part("administrative", everydayTypes);
  const declared = [...everydayTypes, ...administrative.types, ...administrative.wordTypes];
  const unused = allTypes.filter((type) => !declared.includes(type)).map(({ name }) => name);
  if (unused.length > 0)
    throw new Error(`No generated call uses ${unused.join(", ")}. List them in tools/protogen/sdk/audience.mjs.`);
  return { everyday, administrative };
}
