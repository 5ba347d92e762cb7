"""Writes the reference of the Python SDK with pdoc. It takes the output folder and the names of the modules."""

import re
import sys
import warnings
from importlib import import_module
from pathlib import Path

import corvo
import django.conf
from corvo._client.admin_calls import Access, Batches, Budgets
from corvo._client.schedules import Schedules
from corvo._client.search import Search
from corvo._gen.calls_gen import Agents, Limits, Webhooks
from corvo._jobs.job_options_gen import JobOptions
from pdoc import doc, render

# pdoc warns of annotations that it cannot evaluate, but it still shows them as they are written.
warnings.filterwarnings("ignore", "Error parsing type annotation|Cannot determine where")
django.conf.settings.configure()
for name in sys.argv[2:]:
    import_module(name)
# Users never import these classes, but they need their members, as in `client.limits.put`.
for each in (JobOptions, Access, Agents, Batches, Budgets, Limits, Schedules, Search, Webhooks):
    setattr(corvo, each.__name__, each)
# The package exports its names with `import X as X`, but pdoc shows an imported name only if `__all__` lists it.
corvo.__all__ = [name for name in vars(corvo) if not name.startswith("_") and name != "SDK_VERSION"]

modules = {name: doc.Module.from_name(name) for name in sys.argv[2:]}
# pdoc hides what a class inherits from a private module, which is nearly every method of the client.
for each in (each for module in modules.values() for each in module.own_members if isinstance(each, doc.Class)):
    for origin in [origin for origin in each.inherited_members if origin[0].startswith("corvo.")]:
        each.own_members += each.inherited_members.pop(origin)

render.configure(docformat="google", show_source=False)
pages = {f"{name.replace('.', '/')}.html": render.html_module(module, modules) for name, module in modules.items()}
pages["search.js"] = render.search_index(modules)
dot = r'(?:\.|</span><span class="o">\.</span><span class="n">)'
for name, text in pages.items():
    path = Path(sys.argv[1], name)
    path.parent.mkdir(parents=True, exist_ok=True)
    # The path of a private module tells a reader nothing, so only the name of its class stays.
    path.write_text(re.sub(rf"corvo{dot}(?:_[a-z]+|steps){dot}\w+{dot}", "", text), encoding="utf-8")
