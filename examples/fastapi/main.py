from contextlib import asynccontextmanager
from typing import Annotated

from fastapi import Depends, FastAPI, HTTPException, Request
from tasks import Order, create_invoice

import corvo


@asynccontextmanager
async def lifespan(app: FastAPI):
    async with corvo.connect(request_timeout=5) as client:
        yield {"corvo": client}


async def get_corvo(request: Request) -> corvo.Client:
    return request.state.corvo


Corvo = Annotated[corvo.Client, Depends(get_corvo)]
app = FastAPI(lifespan=lifespan)


@app.post("/invoices", status_code=202)
async def request_invoice(order: Order, client: Corvo):
    added = await client.enqueue(create_invoice, order)
    return {"id": added.id}


@app.get("/invoices/{job_id}")
async def read_invoice(job_id: str, client: Corvo):
    try:
        job = await client.job(job_id)
    except corvo.NotFoundError:
        raise HTTPException(404) from None
    if job.queue != create_invoice.queue:  # do not reveal other kinds of jobs
        raise HTTPException(404)
    return {"state": job.state, "invoice": job.result}
