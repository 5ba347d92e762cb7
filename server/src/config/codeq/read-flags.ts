// Translates codeQ's settings into Corvo's server flags and OpenTelemetry variables, wherever Corvo has an equivalent.

import { isTrue, type SettingValues } from "./setting-values.js";

type Flag = [name: string, value: string];

/**
 * Returns the flag values that follow from codeQ's settings, by flag name. Messages for the operator are added to
 * `notices`.
 */
export function flagsOf(given: SettingValues, notices: string[]): Map<string, string> {
  const flags = new Map<string, string>();
  const port = given.positive("port", 0);
  if (port > 0) flags.set("bind", `:${port}`);
  const level = given.text("logLevel").toLowerCase();
  if (["debug", "info", "warn", "error"].includes(level)) flags.set("log-level", level);
  const format = given.text("logFormat").toLowerCase();
  if (format === "json" || format === "text") flags.set("log-format", format);
  if (given.isOn("tracingEnabled")) flags.set("otel-endpoint", collectorOf(given, notices));
  for (const [name, value] of given.isOn("raft.enabled") ? clusterFlags(given) : [])
    if (value !== "") flags.set(name, value);
  return flags;
}

/**
 * Translates codeQ's Raft settings. The node with `raft.bootstrap` creates the cluster, and the others join through any
 * of their peers.
 */
function clusterFlags(given: SettingValues): Flag[] {
  const self = given.text("raft.selfId");
  const peers = given.pairs("raft.peers");
  const urls = given.pairs("raft.peerHTTPAddrs");
  const own: Flag[] = [
    ["node-id", self],
    ["raft-bind", given.text("raft.bindAddr")],
    ["raft-advertise", peers.get(self) ?? ""],
    ["advertise", urls.get(self) ?? ""],
  ];
  if (given.isOn("raft.bootstrap")) return own;
  const others = [...peers]
    .filter(([id]) => id !== self)
    .map(([id, address]) => urls.get(id) ?? `http://${address.replace(/:\d+$/, "")}:${given.positive("port", 8080)}`);
  return [...own, ["bootstrap", "false"], ["join", others.join(",")]];
}

/**
 * Returns the trace collector's URL. codeQ sends OTLP over gRPC and Corvo over HTTP, so the standard port 4317 becomes
 * 4318.
 */
function collectorOf(given: SettingValues, notices: string[]): string {
  const named = given.text("tracingOtlpEndpoint") || given.variable("OTEL_EXPORTER_OTLP_ENDPOINT") || "localhost:4317";
  const address = named.replace(/^\w+:\/\//, "").replace(/\/.*$/, "");
  const isPlain = given.isOn("tracingOtlpInsecure") || isTrue(given.variable("OTEL_EXPORTER_OTLP_INSECURE"));
  const url = `${isPlain || named.startsWith("http://") ? "http" : "https"}://${address.replace(/:4317$/, ":4318")}`;
  notices.push(
    `codeQ's setting tracingEnabled now sends traces to ${url} with OTLP over HTTP instead of gRPC; set --otel-endpoint to use another address`,
  );
  return url;
}

export function tracingVariables(given: SettingValues): Record<string, string> {
  if (!given.isOn("tracingEnabled")) return {};
  const ratio = Number(given.text("tracingSampleRatio"));
  return {
    OTEL_SERVICE_NAME: given.text("tracingServiceName") || "codeq",
    OTEL_TRACES_SAMPLER: "parentbased_traceidratio",
    OTEL_TRACES_SAMPLER_ARG: String(ratio > 0 && ratio <= 1 ? ratio : 1),
  };
}
