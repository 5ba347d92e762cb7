from __future__ import annotations

import ast
import re
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from programs import python

import corvo

README = Path(__file__).parent.parent / "README.md"


def with_permissions_of(title: str) -> pytest.MarkDecorator:
    """Gives `app_key` the permissions that a section names."""
    section = README.read_text().partition(f"\n## {title}")[2].partition("\n## ")[0]
    return pytest.mark.parametrize("app_key", [re.findall(r"`([a-z]+:[a-z]+)`", section)], indirect=True)


async def test_the_first_program_of_the_readme(app_key: None, tmp_path: Path) -> None:
    blocks = re.findall(r"```python\n(.*?)```", README.read_text(), re.DOTALL)
    for block in blocks:
        compile(block, "README.md", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
    async with python(tmp_path, "-c", blocks[0]) as program:
        assert await program.exit_code() == 0
        assert program.output == "64-cat.png\n"


@with_permissions_of("Schedules")
async def test_the_calls_of_the_readme(app_key: None, capsys: pytest.CaptureFixture[str]) -> None:
    readme = README.read_text()
    first, calls = re.findall(r"(?:Save this as|## Schedules).*?```python\n(.*?)```", readme, re.DOTALL)
    names: dict[str, Any] = {}
    exec(compile(first.removesuffix("asyncio.run(main())\n"), "README.md", "exec", dont_inherit=True), names)
    async with corvo.connect() as names["client"]:
        await eval(compile(calls, "README.md", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT), names)
    assert "held" in capsys.readouterr().out


async def test_the_flow_control_of_the_readme(app_key: None) -> None:
    async def ask_model(_: object) -> SimpleNamespace:
        return SimpleNamespace(status=200, tokens=7, text="short")

    section = README.read_text().partition("## Flow control")[2].partition("## Errors")[0]
    code = "".join(re.findall(r"```python\n(.*?)```", section, re.DOTALL))
    async with corvo.connect() as client:
        names: dict[str, Any] = {"corvo": corvo, "dataclass": dataclass, "client": client, "ask_model": ask_model}
        await eval(compile(code, "README.md", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT, dont_inherit=True), names)
        async with corvo.Worker(client, [names["summarize"]]):
            [job] = [one async for one in client.search.jobs(corvo.admin.JobFilter(queue="summarize"))]
            assert (await client.finished(job.id)).result == "short"


async def test_the_steps_of_the_readme(app_key: None) -> None:
    [code] = re.findall(r"## Durable steps.*?```python\n(.*?)```", README.read_text(), re.DOTALL)
    keys: list[str] = []
    names: dict[str, Any] = {"corvo": corvo, "timedelta": timedelta}
    names["charge"] = names["ship"] = lambda _, key: keys.append(key)
    exec(compile(code, "README.md", "exec", dont_inherit=True), names)
    async with corvo.connect() as client, corvo.Worker(client, [names["fulfil"]]):
        added = await client.enqueue("orders", "order-7")
        await client.signal(added.id, "packed")
        assert (await client.finished(added.id, timeout=60)).state == "completed"
    assert keys == [f"{added.id}/1/charge", f"{added.id}/1/ship"]
