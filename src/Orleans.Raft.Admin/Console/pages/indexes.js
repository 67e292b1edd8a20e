import { h } from '../dom.js';
import { emptyText, get, post } from '../api.js';
import { count, number, programKey, visible } from '../format.js';
import { action, badge, card, confirm, cursorPager, empty, heading, href, meter, table } from '../parts.js';
import { recentJobs } from '../tables.js';

const nameOf = ({ provider, name, version }) => ({ provider, index: name, version });
const titleOf = index => `“${visible(index.name)}” (version ${index.version})`;

// In the address, column N has its value in equalN, or is marked by nullN or emptyN. The API takes the values as a list.
function conditions(index, parameters) {
  const isGiven = index.columns.map((_, at) => Boolean(parameters[`equal${at + 1}`] || parameters[`null${at + 1}`] || parameters[`empty${at + 1}`]));
  const fixed = index.columns.slice(0, isGiven.lastIndexOf(true) + 1).map((_, at) => at + 1);
  const gap = fixed.find(position => !isGiven[position - 1]);
  if (gap) {
    throw new Error(`Give a value for ${visible(index.columns[gap - 1].name)} too. A query fixes the columns from the first on.`);
  }
  const { from, to, prefix, skipFailed } = parameters;
  return {
    ...nameOf(index), from, to, prefix, skipFailed,
    null: fixed.filter(position => parameters[`null${position}`]),
    equal: fixed.filter(position => !parameters[`null${position}`]).map(position => parameters[`empty${position}`] ? emptyText : parameters[`equal${position}`]),
  };
}

async function load({ parameters }) {
  const [{ indexes }, jobs] = await Promise.all([get('indexes', { provider: parameters.index && parameters.provider }), get('jobs')]);
  const index = indexes.find(one => one.name === parameters.index && one.provider === parameters.provider && `${one.version}` === parameters.version);
  if (!index) {
    return { indexes, jobs: jobs.jobs.filter(job => job.kind.startsWith('index-')) };
  }
  try {
    const query = conditions(index, parameters);
    const [page, total] = await Promise.all([get('indexes/entries', { ...query, after: parameters.after, limit: 50 }), (parameters.count || parameters.sum) && get('indexes/count', { ...query, sum: parameters.sum })]);
    return { index, ...page, total };
  } catch (error) {
    // The form stays on the page, so that a value can be corrected.
    return { index, problem: error.message };
  }
}

const verify = (view, index) => confirm(view, {
  title: 'Verify this index?',
  text: `All states of ${titleOf(index)} are read and compared with their entries. Nothing is changed.`,
  verb: 'Verify',
  run: () => post('indexes/verify', nameOf(index)),
});

const rebuild = (view, index) => confirm(view, {
  title: 'Rebuild this index?',
  text: `The entries of ${titleOf(index)} are computed again. Its queries fail until that has finished. No state is changed.`,
  verb: 'Rebuild',
  run: () => post('indexes/rebuild', nameOf(index)),
});

const drop = (view, index) => confirm(view, {
  title: 'Drop this index?',
  text: `${titleOf(index)} and its entries are deleted. No state is changed.`,
  phrase: 'drop',
  verb: 'Drop',
  isDangerous: true,
  run: () => post('indexes/drop', nameOf(index)),
});

const columnText = column => `${column.isCollection ? 'each of ' : ''}${visible(column.name)}${column.isDescending ? ' ↓' : ''}`;

const numberTypes = ['integer', 'decimal', 'single', 'double'];
const summable = index => [...index.columns, ...index.included].filter(value => numberTypes.includes(value.type)).map(value => value.name);

// The sum stays a text, because it may have more digits than a number of JavaScript.
const totalText = (total, name) => `${number(total.count)} in all${name ? `. The sum of ${visible(name)} is ${total.sum}` : ''}`;

const progress = index => h('div.wrap',
  index.state === 'building' && h('span.use', meter(index.builtGroups / index.groups), `${index.builtGroups}/${index.groups} groups, ${count(index.builtStates, 'state')}`),
  index.pendingStates > 0 && h('p.soft', `${count(index.pendingStates, 'state')} pending`),
  index.reason && h('p.soft', visible(index.reason)),
  index.isUnique && h('p.soft', 'Unique.'),
  index.whyNotUnique && h('p.soft', `Not unique yet: ${index.whyNotUnique}.`),
  index.duplicates.slice(0, 3).map(duplicate => h('p.soft', visible(`${duplicate.grain}: ${duplicate.reason}`))),
  !index.isDeclared && h('p.soft', 'The answering silo does not declare it.'),
  index.failures.slice(0, 3).map(failure => h('p.soft', visible(`${failure.grain}: ${failure.reason}`))),
  index.failures.length > 3 && h('p.soft', 'Further failures are not shown here.'));

const renderList = (data, view) => [
  heading('Indexes', 'The application declares indexes in its code. Each finds the states of one grain type by their content.'),
  recentJobs(view, data),
  card(null, data.indexes.length === 0 ? empty('No index is declared.') : table(data.indexes, index => JSON.stringify([nameOf(index), index.columns]), [
    { title: 'Index', cell: index => [view.access.canReadStates ? h('a.key', { href: href('indexes', nameOf(index)) }, visible(index.name)) : h('b.key', visible(index.name)), h('p.soft', `Version ${index.version}`)] },
    { title: 'States', cell: index => h('div.wrap', visible(`${index.type}: ${index.stateName}`), h('p.soft', visible(index.provider))), isMinor: true },
    { title: 'Columns', cell: index => h('div.wrap', index.columns.map(columnText).join(', '), index.expireAfter && h('p.soft', `Expires after ${index.expireAfter}`)), isMinor: true },
    { title: 'State', cell: index => [badge(index.state), progress(index)] },
    view.access.canChange && {
      title: 'Actions',
      cell: index => h('div.actions', index.isDeclared
        ? [action(view, 'Verify…', () => verify(view, index)), action(view, 'Rebuild…', () => rebuild(view, index))]
        : action(view, 'Drop…', () => drop(view, index), 'risky')),
    },
  ])),
];

function renderForm(index, view) {
  const input = (label, name, title) => h('label.grow', label, h('input', { name, value: view.parameters[name] ?? '', placeholder: title, title, autocomplete: 'off', spellcheck: 'false' }));
  const check = (label, name) => h('label.check', h('input', { type: 'checkbox', name, value: 'true', checked: Boolean(view.parameters[name]) }), label);
  const sums = summable(index).map(name => h('option', { value: name, selected: name === view.parameters.sum }, visible(name)));
  const onsubmit = event => {
    event.preventDefault();
    const blank = Object.fromEntries(Object.keys(view.parameters).map(name => [name, null]));
    view.set({ ...blank, ...nameOf(index), ...Object.fromEntries(new FormData(event.target)) });
  };
  return h('form.query', { onsubmit },
    h('div.filters', index.columns.map((column, at) => [input(`${columnText(column)} equals`, `equal${at + 1}`, column.form), check('Null', `null${at + 1}`), column.form === 'any text' && check('Empty', `empty${at + 1}`)])),
    h('div.filters',
      input('Next column: from', 'from', 'Included'), input('Up to', 'to', 'Not included'), input('Or starts with', 'prefix', 'For text'),
      check('Count', 'count'), sums.length > 0 && h('label', 'Sum of', h('select', { name: 'sum' }, h('option', { value: '' }, 'Nothing'), sums)),
      index.failures.length > 0 && check('Skip failed states', 'skipFailed'), h('button.primary', 'Search')));
}

const renderOne = ({ index, entries, next, total, problem }, view) => [
  heading(h('span.key', visible(index.name)), visible(`Version ${index.version}, on the state “${index.stateName}” of ${index.type}. A query activates no grain.`)),
  card(null, [
    renderForm(index, view),
    h('div.padded', { role: 'status' }, problem && h('p.notice.bad', visible(problem)), total && h('p.soft', totalText(total, view.parameters.sum))),
    entries && (entries.length === 0 ? empty('No state matches.') : table(entries, entry => JSON.stringify([entry.state.id, entry.values]), [
      ...index.columns.map((column, at) => ({ title: visible(column.name), cell: ({ values }) => values[at] === null ? h('i.soft', 'null') : h('div.key', visible(values[at])) })),
      { title: 'Key', cell: ({ state }) => h('a.key', { href: href('states', { id: state.id }) }, programKey(state) || '(empty)') },
    ])),
    entries && cursorPager(view, entries.length, next),
  ]),
];

export default {
  order: 62,
  path: 'indexes',
  title: 'Indexes',
  icon: 'M10.5 4a6.5 6.5 0 1 0 0 13 6.5 6.5 0 0 0 0-13M15.5 15.5 20 20',

  // The list follows the builds. A query runs only when it is asked for.
  get isManual() { return /[?&]index=/.test(location.hash); },
  load,
  render: (data, view) => data.index ? renderOne(data, view) : renderList(data, view),
};
