// Stands for the package `pg` in examples.
export class Pool {
  async query(text: string, values: readonly unknown[]): Promise<void> {
    console.log(
      `${text.split(" ")[0]} ${values.map((value) => (value instanceof Date ? value.toISOString() : value)).join(" ")}`,
    );
  }
  async end(): Promise<void> {
    console.log("closed");
  }
}
