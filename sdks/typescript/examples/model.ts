// Stands for a language model.
export async function think(
  goal: string,
  notes: readonly string[],
): Promise<{ note: string; costUsd: number; done: boolean }> {
  return { note: `${goal}: step ${notes.length + 1}`, costUsd: 0.01, done: notes.length === 2 };
}
