"""Prints the public API of the Python SDK, with one line for each class, function and attribute."""

import griffe

PUBLIC_MODULES = [
    "corvo",
    "corvo.admin",
    "corvo.celery",
    "corvo.django",
    "corvo.outbox",
    "corvo.pydantic_ai",
    "corvo.testing",
]


def describe(member, indent=""):
    if member.is_class:
        bases = f"({', '.join(map(str, member.bases))})" if member.bases else ""
        parameters = f"[{', '.join(one.name for one in member.type_parameters)}]" if member.type_parameters else ""
        print(f"{indent}class {member.name}{parameters}{bases}")
        for name, inner in sorted(member.all_members.items()):
            if not name.startswith("_") or name.endswith("__"):
                describe(inner, indent + "    ")
    elif member.is_function:
        keyword = "async def" if "async" in member.labels else "def"
        print(f"{indent}{keyword} {member.signature(name=member.name, return_type=True)}")
    elif member.is_attribute:
        print(f"{indent}{member.name}{f': {member.annotation}' if member.annotation else ''}")


package = griffe.load("corvo", search_paths=["sdks/python/src"], resolve_aliases=True, resolve_external=False)
for path in PUBLIC_MODULES:
    module = package.modules_collection[path]
    print(f"# {path}")
    for name, member in sorted(module.members.items()):
        is_reexport = module.is_init_module and member.is_alias and member.target_path.startswith(f"{path}.")
        if member.is_public or (is_reexport and not module.exports and not name.startswith("_")):
            describe(member)
