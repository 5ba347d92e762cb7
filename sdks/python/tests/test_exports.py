import re
from pathlib import Path

import corvo
from corvo._gen import types_gen, words_gen


def test_each_generated_type_is_exported_by_exactly_one_module() -> None:
    source = Path(types_gen.__file__).read_text() + Path(words_gen.__file__).read_text()
    names = re.findall(r"^class (\w+)", source, re.MULTILINE) + re.findall(r"^(\w+) = Literal", source, re.MULTILINE)
    assert {"JobInfo", "Priority", "QueueInfo"} <= set(names)
    assert [name for name in names if hasattr(corvo, name) == (name in corvo.admin.__all__)] == []
