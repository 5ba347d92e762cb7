"""Durable steps and job output on the worker's side.

Start with `calls`, which has the methods that handlers use, and `execution`, which records their steps. `order` and
`scheduler` decide when a handler gets which result, and when its job is suspended. The rules are shared by all SDKs,
and conformance/sdks/STEPS.md in the repository describes them.
"""
