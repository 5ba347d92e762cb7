"""The types and administrative calls that tools/protogen/sdk generates from the protos, in the files `*_gen.py`."""
