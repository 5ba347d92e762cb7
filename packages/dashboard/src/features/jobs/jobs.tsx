// The page for searching jobs.

import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { useEffect, useMemo, useState } from "react";
import { call, inNamespace } from "../../api/call.js";
import { serverNow } from "../../api/server-status.js";
import { corvo, flag } from "../../api/shell.js";
import { ActionButton, Button } from "../../components/button.js";
import { copyText } from "../../components/copy.js";
import { PageHead } from "../../components/page-head.js";
import { QueryBox } from "../../components/query-box.js";
import { navigate, useQueryParameter } from "../../router/location.js";
import { jobIdIn } from "../../words/job-ids.js";
import { count, exact } from "../../words/numbers.js";
import { EnqueueDialog } from "../enqueue/enqueue-dialog.js";
import { ColumnsDialog, useChosenColumns } from "./column-choice.js";
import { useExport } from "./export.js";
import { FacetSheet, Facets } from "./facets.js";
import { JobList } from "./list.js";
import { addTerm, readQuery, removeTerm } from "./query.js";
import { SavedViews } from "./saved-views.js";
import { useSuggestions } from "./suggestions.js";
import { TimeMenu } from "./time-menu.js";
import { useJobs } from "./use-jobs.js";

const exportCommand = (where: string): string =>
  `${inNamespace(corvo("list", ...flag("where", where), ...flag("o", "ndjson")))} > jobs.ndjson`;

export default function JobsPage() {
  const [text, setText] = useQueryParameter("q");
  const [typedError, setTypedError] = useState<{ message: string; hint: string }>();
  const [dialog, setDialog] = useState<"add" | "facets" | "columns">();
  const close = (): void => setDialog(undefined);
  const [columns, chooseColumns] = useChosenColumns();
  const [typing, setTyping] = useState("");
  const suggestions = useSuggestions(typing);
  const query = useMemo(() => readQuery(text, serverNow()), [text]);
  const jobs = useJobs(query.request, text);
  const save = useExport(typedError ? undefined : query.request);
  const change = (next: string): boolean => {
    const { fault } = readQuery(next, query.nowMs);
    setTypedError(fault);
    if (fault === undefined) setText(next);
    return fault === undefined;
  };
  // An invalid query from a link has no chips, so it goes into the field, where the user can correct it.
  useEffect(() => {
    if (query.fault) setTyping(text);
  }, [query, text]);
  const { facts } = jobs;
  const sample = jobs.list.data?.pages[0].jobs;
  return (
    <>
      <PageHead
        title="Jobs"
        call={call(SearchService.method.searchJobs, query.request ?? {}, corvo("list", ...flag("where", text)))}
        menu={[
          { label: "Export as CSV", icon: "download", act: () => void save("csv") },
          { label: "Export as NDJSON", icon: "download", act: () => void save("ndjson") },
          {
            label: "Copy export command",
            icon: "terminal",
            act: () => void copyText(exportCommand(text)),
          },
        ]}
        summary={
          facts && (
            <>
              <b>
                {facts.totalAtLeast ? "At least " : ""}
                {count(facts.total, text === "" ? "job" : "matching job")}.
              </b>{" "}
              Newest first, found in {exact(facts.durationMs)} ms.
            </>
          )
        }
      >
        <TimeMenu query={query} onChange={change} />
        <Button className="phone" icon="filter" onClick={() => setDialog("facets")}>
          Filters
        </Button>
        <Button className="desk" icon="columns" onClick={() => setDialog("columns")}>
          Columns
        </Button>
        <SavedViews query={text} onOpen={change} />
        <ActionButton method={WorkerService.method.enqueue} icon="plus" onClick={() => setDialog("add")}>
          Add job
        </ActionButton>
      </PageHead>
      <QueryBox
        chips={query.terms.map(({ name, sign, value, text }) => ({
          text,
          name,
          value: sign === ":" ? value : `${sign} ${value}`,
        }))}
        fault={typedError ?? query.fault}
        placeholder={`Add a filter: payload.invoice.id:42, error~"timeout", age<1h, key:order-7, idempotency:evt-9, or a job ID`}
        typed={typing}
        onType={setTyping}
        suggestions={suggestions}
        onAdd={(typed) => {
          const id = jobIdIn(typed);
          if (id === undefined) return change(addTerm(query.fault ? "" : text, typed));
          navigate(`jobs/${id}`);
          return true;
        }}
        onRemove={(index) => change(removeTerm(query, query.terms[index]))}
        onClear={() => change("")}
      />
      <div className="split">
        <Facets query={query} sample={sample} onChange={change} />
        <JobList key={text} jobs={jobs} query={text} nowMs={query.nowMs} columns={columns} />
      </div>
      {dialog === "add" && <EnqueueDialog onClose={close} />}
      {dialog === "facets" && <FacetSheet text={text} sample={sample} onChange={change} onClose={close} />}
      {dialog === "columns" && <ColumnsDialog chosen={columns} onChoose={chooseColumns} onClose={close} />}
    </>
  );
}
