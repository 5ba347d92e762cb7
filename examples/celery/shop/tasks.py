"""Ordinary Celery tasks, which know nothing about Corvo."""

from celery import shared_task


@shared_task
def create_invoice(order, email):
    return {"number": f"INV-{order}", "email": email}


@shared_task(autoretry_for=(ConnectionError,), retry_backoff=True)
def send_invoice(invoice):
    if "@" not in invoice["email"]:
        raise ValueError(f"{invoice['email']!r} is not an email address")
    print(f"Sent {invoice['number']} to {invoice['email']}")


def bill(order, email):
    (create_invoice.s(order, email) | send_invoice.s()).delay()
