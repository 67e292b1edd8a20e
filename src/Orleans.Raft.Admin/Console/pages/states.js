import { h } from '../dom.js';
import { get, post, postBytes } from '../api.js';
import { bytes, date, markTime, number, programKey, storedKey, visible } from '../format.js';
import { erase, forms } from './erasures.js';
import { action, card, confirm, cursorPager, empty, facts, followJob, groupLink, heading, href, search, select, table } from '../parts.js';

// A search of backups is a job, which hands out what it has found once.
async function searchBackups(route, values, isCancelled) {
  const job = await followJob(await post(route, values), isCancelled);
  if (job.state === 'running') {
    await post(`jobs/${job.id}/cancel`);
  }
  if (job.state !== 'succeeded') {
    throw new Error(job.message);
  }
  return post(`jobs/${job.id}/state`);
}

// The last history that was read. It is not read again with the page, because that reads all backups. The tab keeps it.
const historyKey = `orleans-raft-versions ${location.pathname}`;
const lastHistory = () => JSON.parse(sessionStorage.getItem(historyKey));

const findHistory = (view, state) => confirm(view, {
  title: 'Find the versions of a state?',
  text: 'A silo reads the kept backups, which can take as long as a verification of all of them.',
  fields: [
    ...state ? [] : [{ name: 'type', label: 'Grain type' }, { name: 'programKey', label: 'Key in the program' }, { name: 'name', label: 'State (optional)' }],
    { name: 'since', label: 'Since (optional)', placeholder: '2d' },
  ],
  verb: 'Search',
  onlyReads: true,
  run: async (values, isCancelled) => {
    const found = await searchBackups('state/history', { id: state?.id, ...values }, isCancelled);
    sessionStorage.setItem(historyKey, JSON.stringify({ ...found, searched: new Date() }));
    return { message: 'The backups have been searched.' };
  },
  then: () => view.parameters.history === lastHistory().state.id ? view.refresh() : view.go({ id: null, history: lastHistory().state.id }),
});

const previewLength = 1000;
const preview = json => visible(json.slice(0, previewLength))
  + (json.length > previewLength ? `… (These are the first ${number(previewLength)} of ${number(json.length)} characters. All are restored.)` : '');

function restoreVersion(view, { id }, { mark, time }) {
  let found, plan;
  const write = more => postBytes('state/restore', { id, serializerId: found.serializerId, ...more }, Uint8Array.from(atob(found.payload), letter => letter.charCodeAt(0)));
  confirm(view, {
    title: `Read the version of ${markTime(time)}?`,
    text: 'The next step shows it, and asks before it restores.',
    verb: 'Read',
    onlyReads: true,
    run: async (_, isCancelled) => {
      found = await searchBackups(`backups/${encodeURIComponent(mark)}/state`, { stateId: id }, isCancelled);
      plan = await write({ dryRun: true });
      return { message: `Read from ${mark}.` };
    },
    then: () => confirm(view, {
      title: 'Restore this version?',
      text: [
        found.note ?? preview(JSON.stringify(found.value)),
        found.erasureWarning,
        `${plan.exists ? 'The present state is overwritten' : 'The state is created'} with these ${bytes(found.state.bytes)}. If the grain is active, it is deactivated, so that it reads them.`,
      ],
      phrase: 'restore',
      verb: 'Restore',
      isDangerous: true,
      run: () => write({ etag: plan.state.etag }),
      then: () => view.go({ id, history: null }),
    }),
  });
}

function sizeOf(version) {
  if (version.isErased) return 'Erased';
  return version.checksum ? bytes(version.bytes) : 'Deleted';
}

const renderHistory = ({ state, versions, hasMore, unread, searched }, view) => [
  heading(h('span.key', visible(state.key)), `The versions of “${visible(state.name)}” in the backups as of ${date(searched)}, each with the first restore point that has it.`,
    action(view, 'Search again…', () => findHistory(view, state))),
  h('div', unread.map(problem => h('p.notice.warn', `Versions may be missing. ${problem}`))),
  card(null, table(versions, version => version.mark, [
    { title: 'As of', cell: version => markTime(version.time) },
    { title: 'Size', cell: sizeOf, isNumber: true },
    { title: 'Restore point', cell: version => h('div.key', version.mark), isMinor: true },
    { title: 'Actions', cell: version => h('div.actions', version.checksum && action(view, 'Restore…', () => restoreVersion(view, state, version), 'risky')) },
  ])),
  hasMore && h('p.soft', 'Older versions are not listed.'),
];

const renderUnsearched = ({ unsearched }, view) => [
  heading('The versions of a state', null, action(view, 'Search…', () => findHistory(view, unsearched))),
  card(null, empty('This tab has not searched the backups for that state yet.')),
];

async function load({ parameters: { id, history: shown, type, prefix, programKey, after } }) {
  if (shown) {
    return shown === lastHistory()?.state.id ? lastHistory() : { unsearched: { id: shown } };
  }
  return id ? get('state', { id }) : Object.assign(...await Promise.all([get('state-types'), get('states', { type, prefix, programKey, after, limit: 50 })]));
}

const renderList = ({ types, states, next }, view) => [
  heading('States', 'The stored states of grains. Reading one here does not activate its grain.', h('button', { type: 'button', onclick: view.refresh }, 'Refresh'),
    action(view, 'Find in backups…', () => findHistory(view)),
    action(view, 'Erase…', () => erase(view, forms.prefix), 'risky')),
  card(null, [
    h('div.filters',
      select('Grain type', view.parameters.type, [['', 'All types'], ...[...new Set(types.map(kind => kind.type))].map(type => [type, visible(type)])],
        type => view.set({ type, after: null })),
      search('Key starts with', view.parameters.prefix, 'Integer keys are hexadecimal', prefix => view.set({ prefix, after: null })),
      search('Key in the program', view.parameters.programKey, 'Such as 42, or a GUID', programKey => view.set({ programKey, after: null }))),
    states.length === 0 ? empty('No state matches.') : table(states, state => state.id, [
      { title: 'Key', cell: state => h('a.key', { href: href('states', { id: state.id }) }, programKey(state) || '(empty)') },
      { title: 'Stored key', cell: state => h('div.key', storedKey(state)) },
      { title: 'Grain type', cell: state => h('div.key', visible(state.type)) },
      { title: 'State', cell: state => visible(state.name), isMinor: true },
      { title: 'Group', cell: state => groupLink(state.group), isMinor: true },
      { title: 'Size', cell: state => bytes(state.bytes), isNumber: true },
    ]),
    cursorPager(view, states.length, next),
  ]),
];

const clear = (view, state) => confirm(view, {
  title: 'Clear this state?',
  text: [
    `The state “${visible(state.name)}” of ${visible(state.grain)} is deleted on all replicas. Only a backup can bring it back, with the command “orleans-raft state restore”.`,
    'If the grain is active, it is deactivated, so that it starts without the state.',
  ],
  phrase: 'clear',
  verb: 'Clear',
  isDangerous: true,
  run: () => post('state/clear', { id: state.id, etag: state.etag }),
  then: () => view.go({ id: null, type: state.type }),
});

// Colours the names and the strings of a JSON text, unless it is so long that this would be slow.
function highlight(json) {
  const parts = json.length > 100000 ? [json] : json.split(/("(?:[^"\\]|\\.)*":?)/);
  return parts.map((part, place) => place % 2 ? h(part.endsWith(':') ? 'span.name' : 'span.string', visible(part)) : part);
}

const renderOne = ({ state, serializer, valueType, value, note, payload }, view) => [
  heading(h('span.key', programKey(state)), visible(storedKey(state) ? state.grain : state.type),
    h('button', { type: 'button', onclick: view.refresh }, 'Refresh'),
    action(view, 'History…', () => findHistory(view, state)),
    action(view, 'Clear…', () => clear(view, state), 'risky'),
    action(view, 'Erase…', () => erase(view, forms.shown, { id: state.id }), 'risky')),
  card(null, facts(
    ['State', visible(state.name)],
    ['Group', groupLink(state.group)],
    ['Size', bytes(state.bytes)],
    ['ETag', h('code', state.etag)],
    ['Type', valueType ?? 'Unknown'],
    ['Serializer', serializer.replace('GrainStorageSerializer', '')])),
  note ? card('Bytes, in Base64', [h('p.padded.soft', note), h('pre', payload)]) : card('Value', h('pre', highlight(JSON.stringify(value, null, 2)))),
];

export default {
  order: 60,
  path: 'states',
  title: 'States',
  icon: 'M4 6c0-4 16-4 16 0s-16 4-16 0v12c0 4 16 4 16 0V6M4 12c0 4 16 4 16 0',
  needsStates: true,
  isManual: true,
  load,
  render: (data, view) => (data.unsearched ? renderUnsearched : data.versions ? renderHistory : data.state ? renderOne : renderList)(data, view),
};
