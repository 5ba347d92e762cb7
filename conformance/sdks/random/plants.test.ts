// Notices at once when a change to the product leaves a planted bug without its place, long before the proof would.
import { test } from "vitest";
import { operatorPlants } from "../../test/operator/plants.js";
import { plants, removePatch, writePatch } from "../plants.js";
import { stepPlants } from "./plants.js";

test.each(Object.entries({ ...plants, ...stepPlants, ...operatorPlants }))("the bug %s can be planted", (_, bug) => {
  removePatch(writePatch(bug));
});
