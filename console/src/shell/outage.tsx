/** The notice of an outage, which stays in view above every page. */

import { knownNodes, type Outage } from "../api/connection";
import { timeText } from "../components/time";

export function OutageNotice({ of: outage, isPageOld }: { of: Outage; isPageOld: boolean }) {
  const others = Object.entries(knownNodes().others ?? {});
  return (
    <p class="notice bad outage" role="alert">
      <b>{outage.message}</b>{" "}
      {isPageOld && outage.since && `What you see is from ${timeText(outage.since)}, and may be out of date. `}
      The console reconnects by itself.
      {others.length > 0 && " Other nodes:"}
      {others.map(([name, address], index) => (
        <>
          {index > 0 ? ", " : " "}
          {address ? <a href={`${address}/${location.search}${location.hash}`}>{name}</a> : name}
        </>
      ))}
    </p>
  );
}
