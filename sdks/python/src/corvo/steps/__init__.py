"""Durable steps and job output on the worker's side.

Start with `calls`, which has the methods that handlers use, and `execution`, which has the loop that records them.
All SDKs have the same loop, and conformance/sdks/STEPS.md in the repository describes it.
"""
