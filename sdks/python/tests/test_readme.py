import re
from pathlib import Path

from programs import python

README = Path(__file__).parent.parent / "README.md"


async def test_the_program_of_the_readme(app_key: None, tmp_path: Path) -> None:
    [code] = re.findall(r"```python\n(.*?)```", README.read_text(), re.DOTALL)
    async with python(tmp_path, "-c", code) as program:
        assert await program.exit_code() == 0
        assert program.output == "64-cat.png\n"
