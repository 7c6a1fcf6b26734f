import { describe, expect, it } from "vitest";
import { SwarmError } from "../../../src/base/index.ts";
import { type Grant, grantKinds, isGranted, rootGrants, validateGrants } from "../../../src/model/index.ts";
import { SeededRandom } from "../../simulator/random.ts";
import { freshSeed } from "../../support/seeds.ts";

const contained = [
  "previews=20",
  "site=shop.example.com",
  "certificate=tls_wildcard",
  "bind=/srv/shop",
  "bind=/var/log:ro",
  "socket=viewer",
  "socket=deployer",
  "port=25",
  "gpus",
  "cap-add=NET_ADMIN",
  "log-driver=journald",
  "prometheus=http://127.0.0.1:9090",
  "network=proxy",
  "volume=uploads",
  "secret=wildcard.pem",
  "config=ca",
  "logs",
];
const root = [
  "bind=*",
  "bind=/:ro",
  "bind=/etc/cron.d",
  "bind=/var/lib/docker:ro",
  "bind=/opt/agent.sock",
  "volume-options",
  "socket=admin",
  "host-network",
  "network-options",
  "devices",
  "cap-add=SYS_ADMIN",
  "cap-add=ALL",
  "privileged",
  "log-driver=syslog",
];

describe("grants", () => {
  it("accepts each kind, and names the grants that equal root", () => {
    const all = [...contained, ...root];
    validateGrants(all);
    expect(new Set(all.map((grant) => grant.split("=")[0]))).toEqual(new Set(grantKinds.keys()));
    expect(rootGrants(all)).toEqual(root);
  });

  it.each([
    [["root"], "use bind=PATH[:ro], volume-options"],
    [["constructor"], "use bind=PATH[:ro], volume-options"],
    [["privileged=false"], "use privileged"],
    [["socket"], "use socket=viewer|deployer|admin"],
    [["bind=srv"], "use bind=PATH[:ro]"],
    [["bind=/srv/"], "use bind=PATH[:ro]"],
    [["bind=/srv/../etc"], "use bind=PATH[:ro]"],
    [["bind=/srv/*"], "use bind=PATH[:ro]"],
    [["bind=/srv:rw"], "use bind=PATH[:ro]"],
    [["bind=/srv/{{.Task.Slot}}"], "use bind=PATH[:ro]"],
    [["bind=/var/run/docker.sock:ro"], "use socket=viewer"],
    [["bind=/srv/a/b:ro", "bind=/srv/a"], "a task with bind=/srv/a could replace this path"],
    [["port=65536"], "use port=NUMBER"],
    [["cap-add=CAP_NET_ADMIN"], "use cap-add=NAME"],
    [["network="], "use network=NAME"],
    [["prometheus=http://a:b@host"], "use prometheus=URL"],
    [[`secret=${"a".repeat(600)}`], "at most 512 characters"],
    [Array.from({ length: 101 }, () => "gpus"), "the limit is 100"],
  ])("refuses wrong grants, case %#", (grants, text) => {
    expect(() => validateGrants(grants)).toThrow(text);
  });

  it.each<[string, Grant, boolean]>([
    ["bind=/srv", "bind=/srv:ro", true],
    ["bind=/srv:ro", "bind=/srv", false],
    ["bind=/srv", "bind=/srv/link", false],
    ["bind=*:ro", "bind=/etc:ro", true],
    ["bind=*:ro", "bind=/etc", false],
    ["bind=*", "bind=/etc", true],
    ["socket=admin", "socket=viewer", true],
    ["socket=viewer", "socket=deployer", false],
    ["cap-add=ALL", "cap-add=SYS_TIME", true],
    ["cap-add=SYS_TIME", "cap-add=ALL", false],
    ["secret=a", "config=a", false],
  ])("%s includes %s: %s", (held, needed, expected) => {
    expect(isGranted([held], needed)).toBe(expected);
  });

  it("accepts or refuses any text with an error for users", () => {
    const random = new SeededRandom(freshSeed(1));
    const pieces = [...grantKinds.keys(), "=", "=", "/", "/", ".", "..", ":ro", "*", "a", "1", "\n", "{{", "http://"];
    for (let round = 0; round < 5_000; round++) {
      const grant = Array.from({ length: 1 + (round % 6) }, () => pieces[Math.floor(random.next() * pieces.length)]);
      try {
        validateGrants([grant.join("")]);
      } catch (error) {
        expect(error).toBeInstanceOf(SwarmError);
      }
    }
  });
});
