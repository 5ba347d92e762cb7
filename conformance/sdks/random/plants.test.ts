// Notices at once when a change to the product leaves a planted bug without its place, long before the proof would.
import { test } from "vitest";
import { plants, removePatch, writePatch } from "../plants.js";
import { stepPlants } from "./plants.js";

test.each(Object.entries({ ...plants, ...stepPlants }))("the bug %s can be planted", (_, bug) => {
  removePatch(writePatch(bug));
});
