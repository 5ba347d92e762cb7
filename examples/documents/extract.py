"""Extracts the text of a PDF or a text file, with the same keys and the same bucket as client.ts."""

import asyncio
import base64
import io
import os
from dataclasses import dataclass
from pathlib import Path

import boto3
import corvo
import pypdf

keys = Path("keys")
s3 = boto3.client("s3")
bucket = os.environ["BUCKET"]


@dataclass
class Document:
    name: str
    base64: str


@corvo.job("documents.extract")
def extract_text(document: Document) -> str:
    content = base64.b64decode(document.base64)
    try:
        if document.name.endswith(".pdf"):
            return "\n".join(page.extract_text() for page in pypdf.PdfReader(io.BytesIO(content)).pages)
        return content.decode()
    except pypdf.errors.PyPdfError, UnicodeDecodeError:
        # Errors are not encrypted, and a parser's message can quote the file.
        raise corvo.Discard("The file is not a readable PDF or text.") from None


def newest_key_id(job: corvo.CodecContext) -> str:
    customer = str(job.tags["customer"])
    newest = max((keys / customer).iterdir())
    return f"{customer}/{newest.name}"


def read_key(key_id: str) -> bytes | None:
    file = keys / key_id
    return bytes.fromhex(file.read_text()) if file.exists() else None


encrypted = corvo.encryption(key_id=newest_key_id, key=read_key)
in_s3 = corvo.offload(
    put=lambda name, content, _job: s3.put_object(Bucket=bucket, Key=name, Body=content),
    get=lambda name: s3.get_object(Bucket=bucket, Key=name)["Body"].read(),
)


async def main() -> None:
    async with corvo.connect(codec=[encrypted, in_s3]) as client:
        await corvo.Worker(client, [extract_text]).run()


asyncio.run(main())
