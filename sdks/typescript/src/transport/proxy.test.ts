import { expect, test } from "vitest";
import { proxyFor } from "./proxy.js";

const both = { HTTP_PROXY: "http://plain:1", HTTPS_PROXY: "secure:2" };

test.each<[string, NodeJS.ProcessEnv, string | undefined]>([
  ["http://corvo.example", {}, "plain:1"],
  ["https://corvo.example", {}, "secure:2"],
  ["https://corvo.example", { HTTPS_PROXY: "" }, undefined],
  ["http://corvo.example", { http_proxy: "http://lower:3" }, "lower:3"],
  ["http://localhost:8080", {}, undefined],
  ["http://127.1.2.3", {}, undefined],
  ["http://[::1]:8080", {}, undefined],
  ["http://corvo.example", { NO_PROXY: "*" }, undefined],
  ["http://corvo.example", { no_proxy: "other, Example" }, undefined],
  ["http://corvo.example", { NO_PROXY: "vo.example" }, "plain:1"],
  ["http://corvo.example", { NO_PROXY: ".corvo.example" }, "plain:1"],
  ["http://a.corvo.example", { NO_PROXY: "*.corvo.example" }, undefined],
  ["http://corvo.example", { NO_PROXY: "corvo.example:80" }, undefined],
  ["http://corvo.example:8080", { NO_PROXY: "corvo.example:80" }, "plain:1"],
  ["http://10.1.2.3", { NO_PROXY: "10.0.0.0/8" }, undefined],
  ["http://11.1.2.3", { NO_PROXY: "10.0.0.0/8,1.2.3.4/99" }, "plain:1"],
  ["http://[fd00::1]:8080", { NO_PROXY: "[fd00::1]:8080" }, undefined],
])("%s with %o goes through %s", (url, env, host) => {
  expect(proxyFor(new URL(url), { ...both, ...env })?.host).toBe(host);
});

test("an unsupported proxy is named by its variable, without its password", () => {
  expect(() => proxyFor(new URL("http://corvo.example"), { HTTP_PROXY: "socks5://a:secret@b" })).toThrow(
    /^Invalid HTTP_PROXY: (?!.*secret)/,
  );
});
