# Runs edge.mjs in workerd without compatibility flags. The test passes the address of the service "corvo".
using Workerd = import "/workerd/workerd.capnp";

const config :Workerd.Config = (services = [
  (name = "corvo", external = (http = ())),
  (name = "edge", worker = (
    modules = [(name = "edge", esModule = embed "edge.bundle.mjs")],
    compatibilityDate = "2026-06-01",
    globalOutbound = "corvo",
    bindings = [(name = "self", service = "edge")],
  )),
]);
