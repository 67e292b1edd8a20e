import { h } from '../dom.js';
import { get, post } from '../api.js';
import { bytes, count, duration, markTime, number } from '../format.js';
import { action, card, confirm, empty, facts, heading, siloLink, table } from '../parts.js';
import { recentJobs } from '../tables.js';

const route = backup => `backups/${encodeURIComponent(backup.name)}`;
const sum = (backup, field, kind) => backup.parts.filter(part => !kind || part.kind === kind).reduce((total, part) => total + part[field], 0);
const contents = backup => `${count(sum(backup, 'records', 'states'), 'state')} and ${count(sum(backup, 'records', 'reminders'), 'reminder')}`
  + (sum(backup, 'records', 'rows') > 0 ? `, and ${count(sum(backup, 'records', 'rows'), 'row')} of journals and streams` : '');
const size = backup => sum(backup, 'bytes') + (backup.chain?.bytes ?? 0);
const increments = ({ chain }) => `${count(chain.increments, 'increment')} until ${markTime(chain.until)}`;
const shortId = ({ cluster }) => cluster.slice(0, 8);
const atLastMark = (backup, kind) => backup.problem ? '–' : backup.chain?.[kind] != null ? number(backup.chain[kind])
  : number(sum(backup, 'records', kind)) + (backup.chain ? ' at first' : '');
const isKnown = backup => backup.parts.length > 0;

// The counts beside it are those of the last increment, so its time comes first.
const asOf = backup => !isKnown(backup) ? '–' : !backup.chain ? markTime(backup.time)
  : [markTime(backup.chain.until), h('p.soft', `${count(backup.chain.increments, 'increment')} after`), h('p.soft', markTime(backup.time))];

// A backup contains all states, so most actions also need the right to read them.
const stateAction = (view, ...rest) => view.access.canReadStates && action(view, ...rest);

const create = (view, { place, leftOut }) => confirm(view, {
  title: 'Back up the cluster?',
  text: [
    `All states, reminders, journals and streams are saved as of one moment, into ${place} on ${view.status.answeredBy}. Writes pause for a few milliseconds.`,
    ...leftOut.length > 0 ? [`The application's own groups are left out: ${leftOut.join(', ')}.`] : [],
  ],
  fields: [{ name: 'name', label: 'Name (optional)', placeholder: 'before-upgrade' }],
  verb: 'Back up',
  run: values => post('backups', values),
});

const verify = (view, backup) => confirm(view, {
  title: `Verify ${backup.name}?`,
  text: `All ${bytes(size(backup))}${backup.chain ? ' of the backup and its increments' : ''} are read and compared with the checksums in the manifest. Nothing is changed.`,
  verb: 'Verify',
  run: () => post(`${route(backup)}/verify`, { id: backup.id }),
});

// The parts of an increment count only its own changes, so the silo's text describes it.
const restore = (view, backup, { serviceId }, remarks = []) => confirm(view, {
  title: `Restore ${backup.name}?`,
  text: [
    ...remarks,
    `${backup.increment ? 'All states, reminders, journals and streams' : contents(backup)} as of ${markTime(backup.time)} are written into this cluster, which must be empty.`,
    ...backup.chain ? [`Its ${increments(backup)} are not restored. For those, choose “Restore to a time”.`] : [],
    'Idle grains are deactivated. Until the restore is complete, grains cannot read or write, and no reminder fires.',
    ...backup.serviceId === serviceId ? [] : [`The backup is of the service “${backup.serviceId}”, and this is “${serviceId}”.`],
  ],
  phrase: 'restore',
  verb: 'Restore',
  isDangerous: true,
  run: () => post(`${route(backup)}/restore`, { id: backup.id }),
});

function restoreAt(view, data) {
  let found;
  confirm(view, {
    title: 'Restore to a time',
    text: 'Give a time with its zone, such as 2027-01-05T14:30:00Z, or how long ago, such as 10m. The next step shows the newest restore point up to then, and asks before it restores.',
    fields: [{ name: 'at', label: 'Time', placeholder: 'now' },
      { name: 'cluster', label: 'Cluster (only if several have written backups)', placeholder: '5d0c91e2' }],
    verb: 'Find the restore point',
    onlyReads: true,
    run: async ({ at = 'now', cluster }) => {
      found = await get('backups/mark', { at, cluster, forRestore: true });
      return { message: `Found ${found.mark.name}.` };
    },
    then: () => restore(view, found.mark, data, [found.message, ...found.damaged ? [`It needs ${found.damaged}, in which the silos have found damage.`] : []]),
  });
}

const remove = (view, backup, { cluster }) => confirm(view, {
  title: `Delete ${backup.name}?`,
  text: `${backup.cluster === cluster ? '' : `It is of another cluster, ${shortId(backup)} of the service “${backup.serviceId}”. `}Its files are deleted on ${backup.storedOn.join(', ')}${backup.chain ? `, with its ${increments(backup)}` : ''}. This cannot be undone.`,
  phrase: 'delete',
  verb: 'Delete',
  isDangerous: true,
  run: () => post(`${route(backup)}/delete`, { id: backup.id }),
});

const incrementFacts = (view, { intervalSeconds, keepSeconds, last, isOverdue }) => [
  h(`span.badge.${last && !isOverdue ? 'good' : 'warn'}`, last ? `${duration(last, view.status.time)} ago` : 'None yet'),
  h('p.soft', `Every ${duration(0, 1000 * intervalSeconds)}`, keepSeconds && `, kept for ${duration(0, 1000 * keepSeconds)}`),
];

const spans = data => table(data.spans, span => `${span.cluster} ${span.from}`, [
  { title: 'From', cell: span => h('div.wrap', markTime(span.from), ' ', span.cluster !== data.cluster && h('span.tag', `Other cluster ${shortId(span)}`)) },
  { title: 'Until', cell: span => h('div.wrap', markTime(span.until)) },
  { title: 'Restore points', cell: span => number(span.marks), isNumber: true },
]);

const summary = (view, { lastGood, isOverdue, intervalSeconds, keep, increments, encryptWith, place, included, leftOut }) => facts(
  ['Last good backup', lastGood
    ? [h(`span.badge.${isOverdue ? 'warn' : 'good'}`, `${duration(lastGood.time, view.status.time)} ago`), h('p.soft', lastGood.name)]
    : h('span.badge.warn', 'None')],
  ['Schedule', intervalSeconds ? [`Every ${duration(0, 1000 * intervalSeconds)}`, h('p.soft', `Keeps the last ${number(keep)}`)] : 'None'],
  ['Last increment', increments ? incrementFacts(view, increments) : 'Not scheduled'],
  ['Encryption', encryptWith ? ['With the key ', h('code', encryptWith)] : 'None'],
  [`Place on ${view.status.answeredBy}`, place ? h('code', place) : 'None'],
  ['Included', included.join(', ')],
  leftOut.length > 0 && ['Left out', [leftOut.join(', '), h('p.soft', 'The application’s own groups')]]);

const list = (view, data) => table(data.backups, backup => `${backup.name} ${backup.storedOn}`, [
  {
    title: 'Backup',
    cell: backup => h('div.wrap', h('b', backup.name), ' ',
      backup.isScheduled && h('span.tag', 'Scheduled'),
      isKnown(backup) && backup.cluster !== data.cluster && h('span.tag', `Other cluster ${shortId(backup)}`),
      backup.keys.map(key => h('span.tag', `Key ${key}`)),
      backup.parts.filter(part => part.isElsewhere).map(part => h('span.tag', `Without ${part.name}`)),
      backup.damagedIncrement && h('span.tag.bad', 'Damaged increment'),
      backup.isDamaged && !backup.problem && h('span.tag.bad', 'Damaged'),
      backup.damage && !backup.problem && h('p.soft', backup.damage),
      backup.isBeingWritten ? h('span.tag', 'Being written') : backup.problem && [h('span.tag.bad', 'Unusable'), h('p.soft', backup.problem)],
      backup.verified && h('p.soft', `Verified ${markTime(backup.verified)}`)),
  },
  { title: 'As of', cell: asOf, isMinor: true },
  { title: 'States', cell: backup => atLastMark(backup, 'states'), isNumber: true, isMinor: true },
  { title: 'Reminders', cell: backup => atLastMark(backup, 'reminders'), isNumber: true, isMinor: true },
  { title: 'Size', cell: backup => backup.problem ? '–' : bytes(size(backup)), isNumber: true },
  { title: 'Stored on', cell: ({ storedOn }) => storedOn.length > 3 ? count(storedOn.length, 'silo') : storedOn.map(name => [siloLink(name), ' ']), isMinor: true },
  view.access.canChange && {
    title: 'Actions',
    cell: backup => h('div.actions',
      !backup.problem && [action(view, 'Verify…', () => verify(view, backup)), stateAction(view, 'Restore…', () => restore(view, backup, data), 'risky')],
      isKnown(backup) && !backup.isBeingWritten && stateAction(view, 'Delete…', () => remove(view, backup, data), 'risky')),
  },
]);

const notices = ({ whyClosed, isOverdue, description, increments, damage, rivals, place, places }) => h('div',
  damage.map(problem => h('p.notice.bad', problem)),
  rivals && h('p.notice.warn', rivals),
  whyClosed && h('p.notice.bad', whyClosed),
  isOverdue && h('p.notice.warn', description),
  increments?.failure && !(isOverdue && description.includes(increments.failure)) && h('p.notice.warn', `The last increment failed: ${increments.failure}`),
  !place && h('p.notice.warn', 'This silo has no place for backups. Set ', h('code', 'Orleans:Raft:Backup:Directory'),
    ', ', h('code', ':S3'), ' or ', h('code', ':Azure'), ', or bring a backup to your own machine with ', h('code', 'orleans-raft backup create --to DIRECTORY'), '.'),
  places.filter(one => one.failure).map(one => h('p.notice.warn', `The backups on ${one.silo} are not listed: ${one.failure}`)));

export default {
  order: 50,
  path: 'backups',
  title: 'Backups',
  icon: 'M3.5 4.5h17v4h-17zM5.5 8.5v11h13v-11M10 12.5h4',
  load: async () => Object.assign(...await Promise.all([get('backups'), get('jobs')])),
  render: (data, view) => [
    heading('Backups', 'Each backup has all states, reminders, journals and streams as of one moment.',
      data.place && stateAction(view, 'Back up now…', () => create(view, data), 'primary')),
    !data.isEnabled ? card(null, empty('This silo has neither Raft grain storage nor Raft reminders to back up.')) : [
      notices(data),
      recentJobs(view, { jobs: data.jobs.filter(job => /^(backup-|restore)/.test(job.kind)) }),
      card(null, summary(view, data)),
      data.spans.length > 0 && card('Times that can be restored', spans(data), stateAction(view, 'Restore to a time…', () => restoreAt(view, data), 'risky')),
      card(null, data.backups.length > 0 ? list(view, data) : empty(data.places.some(place => place.failure) || view.status.silos.some(silo => silo.state !== 'live') ? 'Not all silos could look for backups.' : 'No running silo has a backup.')),
      data.lastGood && !data.isLastGoodListed && h('p.soft', `The last good backup, ${data.lastGood.name}, is not listed here. It was brought to another machine with the tool, or its silo does not run, or its files were moved.`),
    ],
  ],
};
