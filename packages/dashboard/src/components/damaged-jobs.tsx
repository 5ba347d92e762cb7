// Names the jobs that a search has left out because it could not read their payloads.
export function DamagedJobs({ ids, className }: { ids: readonly string[]; className?: string }) {
  if (ids.length === 0) return null;
  return (
    <p role="note" className={className}>
      <span>
        These jobs were not searched, because their payloads are damaged on disk: <code>{ids.join(", ")}</code>
      </span>
    </p>
  );
}
