"""An order that reserves its item, waits for the customer's payment, and ships."""

from datetime import timedelta

from konik.sdk import Event, WorkflowEvent, task, undo, workflow

payment_due = WorkflowEvent("payment-due", int)  # A run publishes it to your application.
paid = Event("paid", str)  # Your application sends it to a run.


@task
def reserve(item: str) -> str:  # A task is ordinary Python. A worker runs it, with retries.
    print(f"  worker: reserved a {item}")
    return f"parcel with a {item}"


@task
def release(parcel: str) -> None:
    print(f"  worker: unpacked the {parcel}")


@task
def ship(parcel: str) -> None:
    print(f"  worker: shipped the {parcel}")


@workflow
def order(customer: str, item: str, euros: int) -> str:  # The cluster runs it, and stores every step.
    parcel = reserve(item)
    undo(release, parcel)  # Runs if anything below fails.
    payment_due.throw(euros)
    card = paid.wait(customer, timeout=timedelta(days=3))  # No process of yours has to stay up meanwhile.
    ship(parcel)
    return f"{customer} paid {euros} EUR by {card}, and gets a {parcel}"
