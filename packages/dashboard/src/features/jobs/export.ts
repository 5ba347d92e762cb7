// Exports the results of a job search to a file.
import type { MessageInitShape } from "@bufbuild/protobuf";
import { callUnaryMethod, useTransport } from "@connectrpc/connect-query";
import { type JobSummary, type SearchJobsRequestSchema, SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { describeError } from "../../api/errors.js";
import { saveFile } from "../../components/save-file.js";
import { toast } from "../../components/toast.js";
import { jobsAsCsv, jobsAsLines } from "../../words/job-file.js";
import { count, exact } from "../../words/numbers.js";

const pageSize = 500;
/**
 * The maximum number of exported jobs, because more would fill the browser's memory. The command line has no such
 * limit.
 */
const jobsMax = 10_000;
const payloadBytesMax = 50_000_000;

const files = {
  csv: { type: "text/csv", write: jobsAsCsv },
  ndjson: { type: "application/x-ndjson", write: jobsAsLines },
} as const;

/** Saves the jobs of a search as a file, the newest first. `request` is undefined if the search is invalid. */
export function useExport(request: MessageInitShape<typeof SearchJobsRequestSchema> | undefined) {
  const transport = useTransport();
  return async (form: keyof typeof files): Promise<void> => {
    if (request === undefined)
      return toast({ text: "Nothing was exported, because the filter is invalid. Correct it first.", failed: true });
    const jobs: JobSummary[] = [];
    const damaged: string[] = [];
    let [cursor, bytes, hasMore] = ["", 0, true];
    try {
      while (hasMore && jobs.length < jobsMax && bytes < payloadBytesMax) {
        const page = await callUnaryMethod(transport, SearchService.method.searchJobs, {
          ...request,
          limit: pageSize,
          cursor,
          allowPartial: true,
        });
        jobs.push(...page.jobs);
        damaged.push(...page.damagedJobIds);
        bytes += page.jobs.reduce((sum, { payloadJson }) => sum + payloadJson.length, 0);
        ({ cursor, hasMore } = page);
      }
    } catch (cause) {
      const { title, next } = describeError(cause);
      return toast({ text: `${title} ${next}`.trim(), failed: true });
    }
    const { type, write } = files[form];
    saveFile(`jobs.${form}`, type, write(jobs));
    const rest = hasMore ? `Exported the newest ${exact(jobs.length)} jobs. Use the CLI to export all of them.` : "";
    if (damaged.length === 0) return toast({ text: rest || `Exported ${count(jobs.length, "job")}` });
    const omitted = `The export leaves out ${count(damaged.length, "damaged job")}: ${damaged.slice(0, 5).join(", ")}.`;
    toast({ text: `${omitted} ${rest}`.trim(), failed: true });
  };
}
