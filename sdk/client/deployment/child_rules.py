"""Finds the child workflows whose switches would undo the rollback of their parent."""

from contextlib import suppress

from konik.api.pb.bulk_migration_pb2 import MigrationPreview, PreviewMigrationRequest
from konik.api.pb.repairs_pb2 import RepairAction
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.errors import NotFound, PermissionDenied
from konik.sdk.registration.specs import nodes_of, pinned_children, readable, version_text
from konik.sdk.transport.interfaces import ApiClient


async def refusals(client: ApiClient, restored: WfSpec, current: WfSpec) -> list[str]:
    """A child's rule also covers the runs that start later. Other parents may need it, so a rollback leaves it."""
    if not pinned_children(restored):
        return []
    unchanged, found = await _descendants(client, current), list[str]()
    for version, child in reversed((await _descendants(client, restored)).items()):
        if version not in unchanged and (target := await _target(client, child)) is not None:
            found.append(
                f"the restored code starts the child workflow {version}, whose runs would still switch to "
                f"{version_text(target.id)}. Run `konik rollback {version}` first. "
                "Add --from-now-on to also bring back the runs that have already switched"
            )
    return found


async def _descendants(client: ApiClient, root: WfSpec) -> dict[str, WfSpec]:
    """Returns the fixed versions that it starts, and those that they start, by names such as "buy 0.3"."""
    found, pending = dict[str, WfSpec](), [root]
    for spec in pending:
        fixed = {each.run_child_wf.wf_spec_name for each in nodes_of(spec) if not each.run_child_wf.prefers_current}
        for id in pinned_children(spec):
            version = f"{id.name} {version_text(id)}"
            if id.name in fixed and version not in found and (child := await readable(client, id)) is not None:
                found[version] = child
                pending.append(child)
    return found


async def _target(client: ApiClient, spec: WfSpec) -> WfSpec | None:
    """Returns the other code that a rule gives to the runs of this version, if any."""
    if not spec.module:
        return None
    request = PreviewMigrationRequest(migrate=RepairAction.Migrate(wf_spec_id=spec.id, from_now_on=True))
    with suppress(NotFound, PermissionDenied):
        id = (await client.call("PreviewMigration", request, MigrationPreview)).rule.wf_spec_id
        if (id.major_version, id.revision) > (spec.id.major_version, spec.id.revision):
            target = await client.call("GetWfSpec", id, WfSpec)
            return None if target.fingerprint == spec.fingerprint else target
    return None
