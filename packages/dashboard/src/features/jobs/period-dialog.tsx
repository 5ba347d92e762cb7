// The dialog in which the user enters the two times of a job search.
import { useRef, useState } from "react";
import { serverNow } from "../../api/server-status.js";
import { Dialog } from "../../components/dialog.js";
import { Select, TextField } from "../../components/form.js";
import { offsetText } from "../../words/time.js";
import { wallTime, withOffset } from "../../words/wall-time.js";
import { jobTimes, type Period } from "./period.js";

interface PeriodDialogProps {
  period: Period;
  /** Gets the conditions. Their times have offsets, so they mean the same to everybody who opens the link. */
  onChoose(conditions: string): void;
  onClose(): void;
}

const minuteMs = 60_000;

export function PeriodDialog({ period, onChoose, onClose }: PeriodDialogProps) {
  const fields = useRef<HTMLDivElement>(null);
  const [time, setTime] = useState(period.time);
  const [initial] = useState(() => initialTimes(period));
  const [faults, setFaults] = useState<(string | undefined)[]>([]);
  const act = (): boolean => {
    const inputs = [...fields.current!.querySelectorAll("input")];
    const [from, to] = inputs.map(({ value }) => withOffset(value));
    const found = inputs.map(faultOf);
    if (from && to && Date.parse(from) >= Date.parse(to)) found[1] ??= "The end must be after the start.";
    setFaults(found);
    if (found.some(Boolean)) return false;
    onChoose([from && `${time}>=${from}`, to && `${time}<${to}`].filter(Boolean).join(" "));
    return true;
  };
  return (
    <Dialog title="Search between two times" action="Show jobs" onAct={act} onClose={onClose}>
      <Select label="Jobs that" value={time} choices={jobTimes} onChoose={setTime} />
      <div ref={fields} className="period">
        {["From", "Until"].map((label, i) => (
          <TextField
            key={label}
            label={label}
            type="datetime-local"
            min="1970-01-02T00:00"
            max="9999-01-01T00:00"
            defaultValue={initial[i]}
            fault={faults[i]}
            onText={() => setFaults([])}
          />
        ))}
      </div>
      <p className="muted">
        Times are in the dashboard's time zone, now {offsetText(serverNow())}. Leave one empty for no limit.
      </p>
    </Dialog>
  );
}

/** A period that has no end gets the next full minute, and one that has no times at all gets the hour before that. */
function initialTimes({ fromMs, toMs }: Period): string[] {
  const nextMinuteMs = Math.ceil(serverNow() / minuteMs) * minuteMs;
  const startMs = fromMs ?? (toMs === undefined ? nextMinuteMs - 60 * minuteMs : undefined);
  return [startMs, toMs ?? nextMinuteMs].map((ms) => (ms === undefined ? "" : wallTime(ms)));
}

function faultOf({ value, validity }: HTMLInputElement): string | undefined {
  if (validity.rangeUnderflow || validity.rangeOverflow) return "Enter a year from 1970 to 9998.";
  if (value !== "" && withOffset(value) === undefined) return "The clocks skip this time when they change.";
  return undefined;
}
