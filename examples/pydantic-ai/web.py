import os
from contextlib import asynccontextmanager

from fastapi import FastAPI, Request
from fastapi.responses import FileResponse

import corvo

# Browsers reach Corvo at this URL. In production, it is the load balancer in front of your nodes.
CORVO_URL = os.environ.get("CORVO_PUBLIC_URL", "http://localhost:8080")


@asynccontextmanager
async def lifespan(app: FastAPI):
    async with corvo.connect() as client:
        yield {"corvo": client}


app = FastAPI(lifespan=lifespan)


@app.get("/")
async def page():
    return FileResponse("index.html")


@app.post("/questions")
async def ask(request: Request):
    client: corvo.Client = request.state.corvo
    # Each model call and each tool call gets this many attempts, which outlast a short outage of the provider.
    added = await client.enqueue("support", (await request.body()).decode(), max_attempts=10)
    access = await client.create_job_token(added.id, ttl=24 * 3600)
    return {"id": added.id, "output": f"{CORVO_URL}/api/v1/jobs/{added.id}/output?token={access.token}"}
