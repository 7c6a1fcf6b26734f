// Routes with their states, certificates and requests.

import type { SiteRoute } from "../../../../docker/index.ts";
import {
  certificateHealth,
  certificateLeft,
  errorPercent,
  pathRedirectsText,
  perSecond,
  siteHealth,
  siteState,
} from "../../../board/sites.ts";
import { capitalize, parseTimeMs } from "../../../words.ts";
import { dateText, dateTimeText } from "../format.ts";
import { linkTo } from "../route.ts";
import { Status } from "./basics.tsx";
import { useLimit } from "./lists.tsx";
import { Remarks } from "./remarks.tsx";

export function SiteTable({ routes, nowMs }: { routes: readonly SiteRoute[]; nowMs: number }) {
  const [shown, more] = useLimit(routes, 100);
  if (routes.length === 0) return null;
  return (
    <>
      <table class="card remarked">
        <thead>
          <tr>
            <th>Site</th>
            <th>State</th>
            <th class="wide">Certificate</th>
            <th class="wide number">Nodes</th>
            <th class="wide number">Requests</th>
            <th class="wide number">5xx</th>
          </tr>
        </thead>
        <tbody>
          {shown.map((route) => (
            <Row key={`${route.URL} ${route.ServiceID}`} route={route} nowMs={nowMs} />
          ))}
        </tbody>
      </table>
      {more}
    </>
  );
}

function Row({ route, nowMs }: { route: SiteRoute; nowMs: number }) {
  const { URL, ServiceID, ServiceName, Port, RedirectTo, Certificate, Nodes, Requests, Fault } = route;
  const errors = Requests && (
    <span class={Requests.ErrorShare > 0 ? "status failed" : ""}>{errorPercent(Requests.ErrorShare)}</span>
  );
  const fault = Fault ? [Fault.Remedy ? `${Fault.Reason} · ${Fault.Remedy}` : Fault.Reason] : [];
  return (
    <>
      <tr>
        <td>
          <a class="name" href={linkTo("site", ServiceID)}>
            {URL}
          </a>
          <p class="muted clip">
            {RedirectTo ? (
              `redirects to ${RedirectTo}`
            ) : (
              <a href={linkTo("service", ServiceID)}>{`${ServiceName}:${Port}${route.TLS ? "/tls" : ""}`}</a>
            )}
          </p>
          {route.PathRedirects && <p class="muted clip">{pathRedirectsText(route)}</p>}
          <p class="row">
            {route.Guards?.includes("password") && <span class="tag">Password</span>}
            {route.Guards?.includes("addresses") && <span class="tag">IP allowlist</span>}
            {route.Guards?.includes("sign-in") && <span class="tag">Single sign-on</span>}
          </p>
          {Certificate && (
            <p class="muted narrow">
              certificate:{" "}
              <span class={`status ${certificateHealth(Certificate)}`}>{certificateLeft(Certificate, nowMs)}</span>
            </p>
          )}
        </td>
        <td>
          <Status health={siteHealth(route)}>{capitalize(siteState(route))}</Status>
          {Requests && (
            <p class="muted narrow">
              {perSecond(Requests.PerSecond)} · {errors} 5xx
            </p>
          )}
        </td>
        <td class="wide">
          {Certificate ? (
            <Status health={certificateHealth(Certificate)}>{capitalize(certificateLeft(Certificate, nowMs))}</Status>
          ) : (
            <span class="muted">No TLS</span>
          )}
          {Certificate?.NotAfter && (
            <p class="muted clip" title={dateTimeText(parseTimeMs(Certificate.NotAfter))}>
              until {dateText(parseTimeMs(Certificate.NotAfter))} ·{" "}
              {Certificate.Secret ? `secret ${Certificate.Secret}` : (Certificate.Wildcard ?? "automatic")}
            </p>
          )}
        </td>
        <td class="wide number">{`${Nodes.Serving}/${Nodes.Wanted}`}</td>
        <td class="wide number">{Requests ? perSecond(Requests.PerSecond) : "–"}</td>
        <td class="wide number">{errors ?? "–"}</td>
      </tr>
      <Remarks texts={fault} health={siteHealth(route)} columns={6} />
    </>
  );
}
