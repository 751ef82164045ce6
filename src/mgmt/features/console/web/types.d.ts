// SPDX-License-Identifier: LGPL-2.1-or-later
// What glusterd sends, and the console's own state. Only the type checker reads this file.

type Severity = 'info'|'notice'|'warning'|'critical';
type Tone = 'good'|'info'|'warning'|'critical'|'neutral';
type Child = Node|string|null|false|Child[];

interface Brick {
  name: string;
  server: string;
  path: string;
  role: string;
  state: string;
  filled: boolean|null;

  size: number|null;
  free: number|null;
  pending: number|null;
  quarantine: {entries: number, bytes: number}|null;
}

interface BrickSet {
  redundancy: number|null;
  bricks: Brick[];
}

interface Client {
  name?: string;
  key?: string;
  member?: boolean;
  keyless?: boolean;
  address: string;
  kind: string;
  pid: number|null;
  version: string|null;
  bricks: number;
  read: number;
  written: number;
}

interface Task {
  kind: string;
  state: string;
  percent: number|null;
  'seconds-left': number|null;
  files: number;
  bytes: number;
  failures: number;
}

interface Volume {
  name: string;
  state: string;
  status: string;
  type: string;
  layout: string;
  quota?: {directories: number};
  bitrot?: {damaged: number, repaired: number, scrubbing: boolean, 'scrubbed-at': number|null};
  'geo-replication'?:
      {secondary: string, state: string, 'synced-at': number|null, failures: number}[];
  'recovery-points'?: {secondary: string|null, age: number|null, interval: number}[];
  snapshots?:
      {count: number, limit: number, recent: {name: string, time: number, active: boolean}[]};
  redundancy: number|null;
  size: number|null;
  used: number|null;
  heal: {pending: number|null, 'split-brain': number|null, 'seconds-left': number|null}|null;
  rebalance: Task|null;
  clients: Client[];
  sets: BrickSet[];
}

interface Server {
  name: string;
  local: boolean;
  state: string;
  version: string|null;
  commit: string|null;
  'clock-offset-ms': number|null;
  daemons: {kind: string, volume: string|null, online: boolean}[];
}

interface Finding {
  code: string;
  severity: Severity;
  volume: string|null;
  subject: string;
  text: string;
  fix: string|null;
  'fix-on': string|null;
  advice: string|null;
  'last-resort'?: {warning: string, command: string};
}

interface HealthReport {
  keys: string;
  addresses?: {address: string, state: string, server: string|null, problem: string|null}[];
  placement?: {disks: PoolDisk[], managed: ManagedVolume[]};
  status: string;
  time: number;
  server: string;
  quorum: boolean;
  incomplete: string[];
  servers: Server[];
  volumes: Volume[];
  findings: Finding[];
}

interface Pool {
  report: HealthReport;
  lastEvent: number;
}

interface PoolEvent {
  id: number;
  time: string;
  type: 'change'|'raised'|'cleared';
  code: string;
  severity: Severity;
  volume: string|null;
  affects?: string[];
  subject: string;
  text: string;
}

interface Charts {
  step: number;
  end: number;
  series: Record<string, (number | null)[]>;
}

interface QuotaLimit {
  path: string;
  kind: 'bytes'|'objects';
  hard: number;
  soft: number;
  used: number;
  provisional: boolean;
}

interface HealFile {
  path: string;
  state?: string;
  reason?: string;
  size?: number;
  done?: number;
}

interface Job {
  kind: string;
  volume: string|null;
  server: string|null;
  subject: string|null;
  state: string;
  'waits-for': string|null;
  percent: number|null;
  unit: string|null;
  done: number|null;
  pending: number|null;
  'seconds-left': number|null;
}

type TopList = 'processes'|'clients'|'users'|'directories';
type TopFigure = 'load'|'operations'|'read'|'written'|'waiting';
type TopFigures = Record<TopFigure, number>;

interface TopParty {
  client: string|null;
  user: string|null;
  process: string|null;
  pid: number|null;
  job: string|null;
}

interface TopRow extends TopParty, TopFigures {
  volume: string|null;
  directory: string|null;
  remainder: boolean;
}

interface TopLock {
  volume: string;
  path: string;
  internal: boolean;
  milliseconds: number;
  waiter: TopParty|null;
  holder: TopParty|null;
}

interface Top extends Record<TopList, TopRow[]> {
  total: TopFigures;
  locks: TopLock[];
  incomplete: string[];
}

interface Route {
  page: string;
  volume: string|null;
  query: URLSearchParams;
}

/** What a page is drawn from. The optional parts arrive after the report. */
interface View {
  route: Route;
  report: HealthReport;
  events: PoolEvent[];
  charts?: Charts;
  options?: [string, string][];
  files?: HealFile[];
  limits?: QuotaLimit[];
  jobs?: {jobs: Job[], incomplete: string[]};
  top?: Top;
  /** Whether the request for the optional parts has failed. */
  hasFailed: boolean;
  /** The point of the charts that the pointer or the arrow keys have chosen. */
  cursor: number|null;
}

interface DiskSpace {
  volumes: {volume: string, files: number, snapshots: number, trash: number}[];
  former: number;
  other: number;
}

interface PoolDisk {
  space?: DiskSpace|null;
  name: string;
  state: string;
  zone: string|null;
  class: string|null;
  size: number|null;
  used: number|null;
  bricks: number;
}

interface ManagedVolume {
  volume: string;
  plan: string|null;
  percent: number|null;
}
