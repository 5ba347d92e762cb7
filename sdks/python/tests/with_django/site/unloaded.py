"""No payload may make the worker import this module, because it is not part of an app."""

print("unloaded was imported")
