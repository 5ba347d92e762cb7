// Installs the packages, including the pinned Node, if they are missing or the lockfile has changed. This is the only
// script that runs on the system's Node.
import { installPackages, main, root } from "./lib.mjs";

main(() => installPackages("install packages and Node 26", root, ["node"]));
