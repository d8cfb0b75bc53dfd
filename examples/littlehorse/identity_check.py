"""LittleHorse's quickstart, written with its Python client. Nothing in this file is specific to Konik.

An agency checks a customer's identity, and answers later with an event. The customer is then told the result. If no
answer arrives within five minutes, the run fails with `customer-not-verified`.
"""

import asyncio
from typing import Any

from littlehorse import create_task_def, create_workflow_spec
from littlehorse.config import LHConfig
from littlehorse.model import (
    CorrelatedEventConfig,
    ExternalEventDefId,
    LHErrorType,
    LHStatus,
    PutCorrelatedEventRequest,
    RunWfRequest,
    VariableValue,
)
from littlehorse.worker import LHTaskWorker, WorkerContext
from littlehorse.workflow import Workflow, WorkflowThread

WORKFLOW = "identity-check"
VERIFY_IDENTITY = "verify-identity"
NOTIFY_VERIFIED = "notify-customer-verified"
NOTIFY_NOT_VERIFIED = "notify-customer-not-verified"
IDENTITY_VERIFIED = "identity-verified"
NOT_VERIFIED = "customer-not-verified"


def workflow() -> Workflow:
    def entrypoint(wf: WorkflowThread) -> None:
        full_name = wf.declare_str("full-name").searchable().required()
        email = wf.declare_str("email").searchable().required()
        ssn = wf.declare_int("ssn").masked().required()
        verified = wf.declare_bool("identity-verified")

        def give_up(handler: WorkflowThread) -> None:
            handler.execute(NOTIFY_NOT_VERIFIED, full_name, email)
            handler.fail(NOT_VERIFIED, "The agency did not answer in time.")

        def notify_verified(body: WorkflowThread) -> None:
            body.execute(NOTIFY_VERIFIED, full_name, email)

        def notify_not_verified(body: WorkflowThread) -> None:
            body.execute(NOTIFY_NOT_VERIFIED, full_name, email)

        wf.execute(VERIFY_IDENTITY, full_name, email, ssn, retries=3)
        answer = wf.wait_for_event(
            IDENTITY_VERIFIED,
            timeout=300,
            correlation_id=email,
            return_type=bool,
            correlated_event_config=CorrelatedEventConfig(delete_after_first_correlation=True),
        )
        wf.handle_error(answer, give_up, LHErrorType.TIMEOUT)
        verified.assign(answer)
        wf.do_if(verified.is_equal_to(True), notify_verified).do_else(notify_not_verified)

    return Workflow(WORKFLOW, entrypoint)


async def verify_identity(full_name: str, email: str, ssn: int, context: WorkerContext) -> str:
    """Asks the agency."""
    context.log(f"asked at attempt {context.attempt_number}")
    return f"The agency will check {full_name} and write to {email}."


async def notify_verified(full_name: str, email: str) -> None:
    print(f"to {email}: Dear {full_name}, you are verified.")


async def notify_not_verified(full_name: str, email: str) -> None:
    print(f"to {email}: Dear {full_name}, we could not verify you.")


TASKS = {
    VERIFY_IDENTITY: verify_identity,
    NOTIFY_VERIFIED: notify_verified,
    NOTIFY_NOT_VERIFIED: notify_not_verified,
}


async def main() -> None:
    config = LHConfig()  # Reads LHC_API_HOST and LHC_API_PORT. The default is localhost:2023.
    for name, function in TASKS.items():
        create_task_def(function, name, config)
    create_workflow_spec(workflow(), config)
    workers = [asyncio.create_task(LHTaskWorker(function, name, config).start()) for name, function in TASKS.items()]

    stub: Any = config.stub(async_channel=True)
    email = "obiwan@jedi.temple"
    inputs = {
        "full-name": VariableValue(str="Obi-Wan Kenobi"),
        "email": VariableValue(str=email),
        "ssn": VariableValue(int=123456789),
    }
    run = await stub.RunWf(RunWfRequest(wf_spec_name=WORKFLOW, variables=inputs))
    event = ExternalEventDefId(name=IDENTITY_VERIFIED)
    await stub.PutCorrelatedEvent(
        PutCorrelatedEventRequest(key=email, external_event_def_id=event, content=VariableValue(bool=True))
    )
    while (run := await stub.GetWfRun(run.id)).status == LHStatus.RUNNING:
        await asyncio.sleep(0.1)
    print(f"run {run.id.id}: {LHStatus.Name(run.status)}")
    for worker in workers:
        worker.cancel()


if __name__ == "__main__":
    asyncio.run(main())
