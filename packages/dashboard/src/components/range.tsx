import { useQueryParameter } from "../router/location.js";
import { type Range, ranges } from "../words/series.js";
import { Choice } from "./choice.js";

/** The period that the charts of a page show. It is part of the address. */
export function useRange(): [Range, (value: string) => void] {
  const [value, choose] = useQueryParameter("range", "1h");
  return [ranges.find((range) => range.value === value) ?? ranges[1], choose];
}

export function RangeMenu() {
  const [range, choose] = useRange();
  return (
    <Choice label="Period of the charts" value={range.value} choices={ranges} onChoose={choose} className="desk" />
  );
}
