"""Durable steps and job output on the worker's side.

Start with `calls`, which has the methods that handlers use, and `execution`, which decides when a job is suspended.
"""
