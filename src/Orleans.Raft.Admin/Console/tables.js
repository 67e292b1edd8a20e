// The tables that several pages show.

import { h } from './dom.js';
import { post } from './api.js';
import { bytes, date, duration, number } from './format.js';
import { action, badge, card, confirm, groupLink, meter, siloLink, table, tone } from './parts.js';

export const roles = silo => [silo.isDraining ? 'Draining' : silo.isDrained ? 'Drained' : silo.isHolder ? 'Holder' : 'Worker', silo.isVoter && 'Voter'].filter(Boolean).map(role => h('span.tag', role));

export function diskUse(disk, unit = '%') {
  const share = 1 - disk.freeBytes / disk.totalBytes;
  return h('span.use', { title: `${bytes(disk.freeBytes)} of ${bytes(disk.totalBytes)} are free` },
    meter(share, share > 0.9 ? 'bad' : share > 0.8 ? 'warn' : 'accent'), `${Math.round(100 * share)}${unit}`);
}

/** A silo's state, and for how long it has been down. */
export const siloState = (silo, status) => [badge(silo.state), silo.downSince && h('span.soft.after', { title: `Since ${date(silo.downSince)}` }, `down for ${duration(silo.downSince, status.time)}`)];

export const siloTable = status => table(status.silos, silo => silo.name, [
  { title: 'Silo', cell: silo => [h('b', siloLink(silo.name)), h('span.soft.minor.after', silo.address)] },
  { title: 'State', cell: silo => [siloState(silo, status), silo.replacement && h('div.wrap', h('p.soft', silo.replacement))] },
  { title: 'Roles', cell: roles, isMinor: true },
  status.silos.some(silo => silo.zone) && { title: 'Zone', cell: silo => silo.zone ?? '–', isMinor: true },
  { title: 'Replicas', cell: silo => number(silo.replicas), isNumber: true },
  { title: 'Leads', cell: silo => number(silo.leads), isNumber: true },
  { title: 'Data', cell: silo => bytes(silo.disk?.dataBytes), isNumber: true, isMinor: true },
  { title: 'Volume used', cell: silo => silo.disk ? diskUse(silo.disk) : '–', isMinor: true },
  { title: 'Uptime', cell: silo => silo.started ? duration(silo.started, status.time) : '–', isNumber: true, isMinor: true },
  { title: 'Version', cell: silo => silo.version ?? '–', isMinor: true },
]);

export const replicaRole = replica => replica.role === 'unknown' ? 'down' : replica.role;

export const groupSize = group => `${group.counted ? '' : '≈ '}${bytes(group.bytes)}`;

export const groupColumns = [
  { name: 'id', title: 'Group', cell: group => h('b', groupLink(group.id)) },
  { name: 'health', title: 'Health', cell: group => badge(group.health) },
  { name: 'leader', title: 'Leader', cell: group => group.leader ? siloLink(group.leader) : '–' },
  {
    title: 'Replicas',
    isMinor: true,
    cell: group => group.replicas.map(replica => {
      const note = replica.isLeaving ? 'leaving' : replica.isWorking ? '' : replica.role === 'follower' ? 'behind' : replicaRole(replica);
      return h(`span.tag.${note ? tone(note) : 'plain'}`, replica.silo, note && ` ${note}`);
    }),
  },
  { name: 'writes', title: 'Writes/s', cell: group => number(group.writesPerSecond), isNumber: true, isMinor: true },
  { name: 'reads', title: 'Reads/s', cell: group => number(group.readsPerSecond), isNumber: true, isMinor: true },
  { name: 'states', title: 'States', cell: group => number(group.states), isNumber: true, isMinor: true },
  { name: 'bytes', title: 'Size', cell: groupSize, isNumber: true, isMinor: true },
  { name: 'lag', title: 'Lag', cell: group => number(group.lag), isNumber: true, isMinor: true },
];

const aftermath = ({ kind }) => kind === 'restore' ? 'If it has begun to write, grains are rejected until you run it again.'
  : kind === 'silo-drain' ? 'If the silo was a holder, it becomes one again, and keeps the replicas that no other silo has taken over.'
  : kind.startsWith('index-') ? 'A build continues, and a drop must be repeated.'
  : kind.startsWith('backup-') ? 'Complete backups are not affected.' : 'Moves and splits that it has already requested continue.';

// An erasure continues whatever happens to its job.
const canCancel = job => job.state === 'running' && job.kind !== 'erase';

export const jobTable = (view, jobs) => table(jobs, job => job.id, [
  { title: 'Job', cell: job => h('div.wrap', h('b', job.title), h('p.soft', job.message, job.secondsLeft > 0 && ` About ${duration(0, 1000 * job.secondsLeft)} left.`)) },
  { title: 'State', cell: job => badge(job.state) },
  { title: 'Progress', cell: job => job.total > 0 && h('span.use', meter(job.done / job.total), `${job.done}/${job.total}`), isMinor: true },
  { title: 'Started', cell: job => [date(job.started), h('p.soft', job.startedBy)], isMinor: true },
  view.access.canChange && jobs.some(canCancel) && {
    title: 'Actions',
    cell: job => canCancel(job) && action(view, 'Cancel', () => confirm(view, {
      title: 'Cancel the job?',
      text: `“${job.title}” stops. ${aftermath(job)}`,
      verb: 'Cancel the job',
      run: async () => { await post(`jobs/${job.id}/cancel`); return {}; },
    })),
  },
]);

/** The jobs that run or have just ended, so that an action's progress appears where it was started. */
export function recentJobs(view, { jobs }) {
  const recent = jobs.filter(job => !job.ended || Date.parse(view.status.time) - Date.parse(job.ended) < 30000);
  return h('div', recent.length > 0 && card('Jobs', jobTable(view, recent)));
}
