"""Verifies a customer's identity, as in LittleHorse's quickstart."""

from datetime import timedelta

from konik.sdk import Event, TaskFailed, task, workflow

identity_verified = Event("identity-verified", bool)


@task(retries=3)
def verify(full_name: str, email: str) -> None:
    """Requests a check from an external service, which answers later with an event."""
    print(f"requested a check of {full_name} <{email}>")


@task
def notify(email: str, is_known: bool) -> str:
    return f"{email}: {'welcome' if is_known else 'we do not know you'}"


@workflow
def know_your_customer(full_name: str, email: str) -> str:
    try:
        verify(full_name, email)
        is_known = identity_verified.wait(email, timeout=timedelta(minutes=5))
    except TaskFailed:
        is_known = False
    return notify(email, is_known)
