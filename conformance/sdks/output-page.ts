// Follows a job's output with an `EventSource`, as a web page would. The page talks to the leader first, and to another
// node once the leader is gone, as if a load balancer stood in between.
import { EventSource } from "eventsource";
import type { Bed } from "./bed.js";

interface Entry {
  kind: string;
  text?: string;
  reset?: boolean;
  state?: string;
}

export class OutputPage {
  /** The text that the page shows, the IDs of all events that it has received, and the job's final state. */
  readonly shown = { text: "", seqs: [] as number[], state: "" };

  private constructor(private readonly source: EventSource) {
    source.onmessage = ({ data, lastEventId }) => {
      const { kind, text = "", reset, state = "" } = JSON.parse(data) as Entry;
      this.shown.seqs.push(Number(lastEventId));
      if (kind === "text") this.shown.text = (reset ? "" : this.shown.text) + text;
      if (kind === "end") this.shown.state = state;
    };
  }

  static async open(bed: Bed, jobId: string, token: string): Promise<OutputPage> {
    const leader = bed.isCluster ? (await bed.roles()).leader : undefined;
    const url = () => `${leader?.runs ? leader.apiUrl : bed.apiUrl}/jobs/${jobId}/output?token=${token}`;
    return new OutputPage(new EventSource(url(), { fetch: (_, init) => fetch(url(), init) }));
  }

  close(): void {
    this.source.close();
  }
}
