/** The webhooks with their addresses, the latest deliveries and refusals of one, and one delivery. */

import { call } from "../api/calls";
import { useCalled, useEveryPage } from "../api/hooks";
import { useDenial } from "../api/permissions";
import { Action } from "../components/dialog";
import { Empty, Fact, Facts, Header, Panel, Trouble } from "../components/layout";
import { Pager, usePages } from "../components/pager";
import { Status } from "../components/status";
import { Time } from "../components/time";
import type { WebhookDef, WebhookRefusal, WebhookRoute, WfRunId } from "../contract";
import { link } from "../routes";

const PAGE_DELIVERIES = 25;

function Address({ of: { url = "" } }: { of: WebhookDef }) {
  return url.includes("://") ? <code>{url}</code> : <span class="faint">The nodes have no public listener.</span>;
}

export function DeliveryLink({ webhook, id: { id = "" } = {} }: { webhook: string; id?: WfRunId }) {
  return (
    <a class="id" href={link("webhooks", webhook, id)} title={id}>
      {id.replace("delivery~", "").slice(0, 12)}
    </a>
  );
}

export function Webhooks() {
  const { answer, trouble } = useEveryPage("konik.v1.Overview/ListWebhooks", {});
  return (
    <main>
      <Header title="Webhooks" description="Signed deliveries from other systems become events." />
      <Trouble of={trouble} />
      {answer && !answer.results?.length && (
        <Empty icon="event" title="There is no webhook.">
          A <code>Webhook</code> appears here when it is deployed.
        </Empty>
      )}
      {!!answer?.results?.length && (
        <Panel title="All webhooks">
          <table>
            <thead>
              <tr>
                <th>Webhook</th>
                <th>Signature</th>
                <th>Events</th>
                <th>Address</th>
              </tr>
            </thead>
            <tbody>
              {answer.results.map((webhook) => (
                <tr key={webhook.name}>
                  <td>
                    <a href={link("webhooks", webhook.name!)}>{webhook.name}</a>
                  </td>
                  <td>{webhook.signature}</td>
                  <td>{[...new Set(webhook.routes?.map((route) => route.event))].join(", ")}</td>
                  <td>
                    <Address of={webhook} />
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </Panel>
      )}
    </main>
  );
}

export function Webhook({ name }: { name: string }) {
  const { answer, trouble, again } = useCalled("konik.v1.Overview/ListWebhooks", { name });
  const webhook = answer?.results?.[0];
  const denial = useDenial("ACL_EXTERNAL_EVENT", "WRITE_METADATA", webhook?.routes?.[0]?.event);
  return (
    <main>
      <Header title={name} path={<a href={link("webhooks")}>Webhooks</a>}>
        {webhook && (
          <Action
            name="Delete"
            question={`The address of ${name} will answer 404, until code that declares it is registered again.`}
            obstacle={denial}
            act={() => call("konik.v1.Runs/DeleteWebhook", { name })}
            done={again}
            isDangerous
          />
        )}
      </Header>
      <Trouble of={trouble} />
      {answer && !webhook && <p class="notice still">This webhook is not deployed.</p>}
      {webhook && (
        <Panel title="Endpoint">
          <Facts>
            <Fact name="Address">
              <Address of={webhook} />
            </Fact>
            <Fact name="Signature">{webhook.signature}</Fact>
            <Fact name="Secret file">
              <code>{`${webhook.tenant}.${name}`}</code>
            </Fact>
          </Facts>
        </Panel>
      )}
      {webhook?.routes && <Routes of={webhook.routes} />}
      {webhook?.refusals && <Refusals of={webhook.refusals} />}
      <Deliveries name={name} />
    </main>
  );
}

function Routes({ of }: { of: WebhookRoute[] }) {
  return (
    <Panel title="Routes">
      <table>
        <thead>
          <tr>
            <th>When</th>
            <th>Event</th>
            <th>Key</th>
            <th>Content</th>
          </tr>
        </thead>
        <tbody>
          {of.map(({ when, event, key, content }, index) => (
            <tr key={index}>
              <td>{when?.map(({ path, json }) => `${path} = ${json}`).join(", ") ?? "always"}</td>
              <td>{event}</td>
              <td>
                <code>{key}</code>
              </td>
              <td>{content ? <code>{content}</code> : "the whole body"}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Panel>
  );
}

function Refusals({ of }: { of: WebhookRefusal[] }) {
  return (
    <Panel title="Refusals" note={`on ${of[0]?.node} since its start; other nodes have their own`}>
      <table>
        <thead>
          <tr>
            <th>Latest</th>
            <th>Status</th>
            <th>Reason</th>
            <th class="number">Requests</th>
          </tr>
        </thead>
        <tbody>
          {of.map(({ latestTime, status, reason, count }) => (
            <tr key={reason}>
              <td>
                <Time of={latestTime} />
              </td>
              <td>{status}</td>
              <td>{reason}</td>
              <td class="number">{Number(count).toLocaleString()}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Panel>
  );
}

function Deliveries({ name }: { name: string }) {
  const pages = usePages();
  const request = { name, limit: PAGE_DELIVERIES, bookmark: pages.bookmark };
  const { answer, trouble } = useCalled("konik.v1.Overview/ListWebhookDeliveries", request, { lastFirst: true });
  return (
    <>
      <Trouble of={trouble} />
      {answer && !answer.results && (
        <Empty icon="event" title="There is no delivery.">
          Try it with <code>konik webhook send {name} body.json</code>.
        </Empty>
      )}
      {answer?.results && (
        <Panel title="Deliveries" note="of the last 30 days">
          <table>
            <thead>
              <tr>
                <th>Received</th>
                <th>Delivery</th>
                <th>Event</th>
                <th>State</th>
                <th>Error</th>
              </tr>
            </thead>
            <tbody>
              {answer.results.map(({ id, receivedAt, event, state, error }) => (
                <tr key={id?.id}>
                  <td class="nowrap">
                    <Time of={receivedAt} />
                  </td>
                  <td>
                    <DeliveryLink webhook={name} id={id} />
                  </td>
                  <td>{event}</td>
                  <td>
                    <Status of={state} />
                  </td>
                  <td>{error && <a href={link("incidents", `webhook:${name}`)}>{error}</a>}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </Panel>
      )}
      <Pager of={pages} next={answer?.bookmark} label="Deliveries" isByTime />
    </>
  );
}

export function Delivery({ id }: { id: string }) {
  const { answer, trouble } = useCalled("konik.v1.Overview/GetWebhookDelivery", { id });
  const webhook = answer?.webhook;
  return (
    <main>
      <Header
        title="Delivery"
        badge={answer && <Status of={answer.state} />}
        path={webhook && <a href={link("webhooks", webhook)}>{webhook}</a>}
      />
      <Trouble of={trouble} />
      {answer?.error && (
        <p class="notice bad">
          {answer.error}. Rescue or dismiss it in <a href={link("incidents", `webhook:${webhook}`)}>its incident</a>.
        </p>
      )}
      {answer && (
        <Panel title="Details">
          <Facts>
            <Fact name="Event">{answer.event}</Fact>
            <Fact name="Sender">{answer.caller}</Fact>
            <Fact name="Received">
              <Time of={answer.receivedAt} />
            </Fact>
            <Fact name="Id">
              <span class="id">{id}</span>
            </Fact>
          </Facts>
        </Panel>
      )}
      {answer?.body && (
        <Panel title="Body" note={answer.isMasked && "hidden, because an event of this webhook has a masked field"}>
          <pre tabIndex={0}>{answer.body}</pre>
        </Panel>
      )}
    </main>
  );
}
