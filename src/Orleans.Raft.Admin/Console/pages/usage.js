import { h } from '../dom.js';
import { get, post } from '../api.js';
import { bytes, capital, count, number, programKey, storedKey, visible } from '../format.js';
import { action, card, confirm, empty, heading, href, siloLink, table, toast } from '../parts.js';

const size = (title, field = 'bytes') => ({ title, cell: row => bytes(row[field]), isNumber: true });

// The API leaves out the keys for a viewer who may not read states.
const states = (rows, ifNone, ...figures) => rows.length === 0 ? empty(ifNone) : table(rows.map((row, place) => ({ ...row, place })), row => row.state.id ?? row.place, [
  { title: 'Provider', cell: row => visible(row.state.provider), isMinor: true },
  { title: 'Grain type', cell: row => h('div.key', visible(row.state.type)) },
  { title: 'Key', cell: ({ state }) => state.id ? h('a.key', { href: href('states', { id: state.id }) }, programKey(state)) : 'Hidden' },
  rows.some(({ state }) => storedKey(state)) && { title: 'Stored key', cell: ({ state }) => h('div.key', storedKey(state)) },
  { title: 'State', cell: row => h('div.key', visible(row.state.name)), isMinor: true },
  ...figures,
]);

async function drop(view, kind, choice) {
  const route = `orphans/${kind}/drop`;
  const plan = await get(route, choice).catch(error => ({ description: error.message }));
  if (!plan.confirmation) {
    return toast(visible(plan.description));
  }
  confirm(view, {
    title: `Delete the ${kind} of ${visible(choice.type)}?`,
    text: [plan.description, plan.warning].filter(Boolean).map(visible),
    phrase: 'delete',
    verb: 'Delete',
    isDangerous: true,
    run: () => post(route, { ...choice, confirmation: plan.confirmation, count: plan.isComplete ? plan.count : null }),
    then: () => { location.hash = href('jobs'); },
  });
}

/** A button that counts what a removed grain class has left behind, and deletes it after confirmation. */
export const dropButton = (view, kind, choice) => view.access.canReadStates && action(view, `Delete ${kind}…`, () => drop(view, kind, choice), 'risky');

const rates = [
  { title: 'Writes/s', cell: row => number(row.writesPerSecond), isNumber: true },
  { title: 'Reads/s', cell: row => number(row.readsPerSecond), isNumber: true },
];

const renderOrphans = ({ orphans, searched, unsearched }, view) => [
  heading('Orphans', 'What grain types have left whose class no running silo has.', h('button', { type: 'button', onclick: view.refresh }, 'Search again')),
  h('div', unsearched.map(({ kind, reason }) => h('p.notice.warn', `It is not known whether ${kind} are orphaned. ${reason}`))),
  card(null, orphans.length === 0 ? empty(unsearched.length > 0 ? 'The search is incomplete.' : `Nothing is orphaned. Searched: ${searched.join(', ')}.`)
    : table(orphans, one => JSON.stringify([one.kind, one.provider, one.type]), [
      { title: 'Kind', cell: one => [capital(one.kind), one.provider && h('p.soft', visible(one.provider))] },
      { title: 'Grain type', cell: one => h('div.key', visible(one.type)) },
      { title: 'Count', cell: one => number(one.count), isNumber: true },
      { title: 'Use', cell: ({ kind, provider, type, doubt }) => doubt ? h('div.wrap', h('span.badge.plain', 'Not known'), h('p.soft', visible(doubt)))
        : h('div.actions', h('span.badge.warn', 'Orphaned'), dropButton(view, kind, { provider, type })) },
    ])),
];

// A table may be empty only because silos or groups are missing from it.
const idle = silent => silent.length > 0 ? 'No load is known.' : 'No state was read or written in the last seconds.';
const noStates = uncounted => uncounted > 0 ? 'The states are not known.' : 'There are no states.';

const renderUsage = ({ loads, busiest, largest, types, parts, disks, uncounted, silent }, view) => [
  heading('Usage', 'Which states cause the load, and what takes the space.',
    view.access.canReadStates && h('a.button', { href: href('usage', { orphans: 'all' }) }, 'Search for orphans')),
  h('div', uncounted > 0 && h('p.notice.warn', `The sizes leave out ${count(uncounted, 'group')}, without a leader or still being counted.`),
    silent.length > 0 && h('p.notice.warn', `The load and the directories leave out ${silent.join(', ')}.`)),
  card('Load by grain type', loads.length === 0 ? empty(idle(silent)) : table(loads, row => `${row.provider} ${row.type}`, [
    { title: 'Provider', cell: row => visible(row.provider), isMinor: true },
    { title: 'Grain type', cell: row => h('div.key', visible(row.type)) },
    ...rates,
  ])),
  card('Busiest states', states(busiest, idle(silent), ...rates)),
  card('Largest states', states(largest, noStates(uncounted), size('Size'))),
  card('States by grain type', types.length === 0 ? empty(noStates(uncounted)) : table(types, row => `${row.provider} ${row.type} ${row.name}`, [
    { title: 'Provider', cell: row => visible(row.provider), isMinor: true },
    { title: 'Grain type', cell: row => h('div.key', visible(row.type)) },
    { title: 'State', cell: row => h('div.key', visible(row.name)), isMinor: true },
    { title: 'States', cell: row => number(row.states), isNumber: true },
    size('Size'),
    types.some(row => row.isOrphaned) && { title: 'Use', cell: ({ isOrphaned, provider, type, name }) => isOrphaned &&
      h('div.actions', h('span.badge.warn', { title: 'The grain class of this state was removed.' }, 'Orphaned'), dropButton(view, 'states', { provider, type, name })) },
  ])),
  card('One copy of the data, uncompressed', parts.length === 0 ? empty(uncounted > 0 ? 'The data is not known.' : 'There is no data.') : table(parts, row => `${row.family} ${row.part}`, [
    { title: 'Family', cell: row => visible(row.family) },
    { title: 'Part', cell: row => capital(row.part) },
    { title: 'Rows', cell: row => number(row.rows), isNumber: true, isMinor: true },
    size('Size'),
  ])),
  card('Data directories', table(disks, row => row.silo, [
    { title: 'Silo', cell: row => siloLink(row.silo) },
    size('Log', 'log'), size('State', 'state'), size('Evidence', 'evidence'), size('Other', 'other'),
  ])),
];

export default {
  order: 25,
  path: 'usage',
  title: 'Usage',
  icon: 'M5 20V10M12 20V4M19 20v-7',

  // A search for orphans reads all reminders, jobs and subscriptions.
  get isManual() { return /[?&]orphans=/.test(location.hash); },
  load: ({ parameters }) => get(parameters.orphans ? 'orphans' : 'usage'),
  render: (data, view) => (data.orphans ? renderOrphans : renderUsage)(data, view),
};
