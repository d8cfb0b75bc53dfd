/** During an upgrade, the cluster drops the fields of a request that its active version lacks. */

import { call } from "./calls";

/** `purpose` completes "before you …". */
export async function requireVersion(version: number, purpose: string): Promise<void> {
  const { active = 0 } = await call("konik.v1.Overview/GetMachineVersion", {});
  if (active < version) throw Error(`Finish the upgrade of the cluster before you ${purpose}.`);
}
