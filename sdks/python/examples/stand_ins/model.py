"""Stands in for a language model. The third thought is the last one."""


async def think(goal: str, notes: list[str]) -> tuple[str, float, bool]:
    return f"{goal}: thought {len(notes) + 1}", 0.25, len(notes) == 2
