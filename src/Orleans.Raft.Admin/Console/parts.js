// The building blocks of all pages.

import { h, patch } from './dom.js';
import { get, query } from './api.js';
import { capital, number } from './format.js';

const tones = {
  good: ['healthy', 'live', 'succeeded', 'leader', 'on', 'identical', 'ready'],
  busy: ['moving', 'running', 'joining', 'learner', 'outside', 'draining', 'building'],
  warn: ['degraded', 'under-replicated', 'electing', 'unregistered', 'suspect', 'stopping', 'candidate', 'advise', 'paused', 'incomplete'],
  bad: ['unavailable', 'dead', 'failed', 'faulted', 'down', 'unknown', 'damaged', 'disputed'],
};

/** The class that colours a health status, or the state of a silo, group, replica or job. */
export const tone = word => Object.keys(tones).find(name => tones[name].includes(word)) ?? 'plain';
export const badge = word => h(`span.badge.${tone(word)}`, capital(word));
export const icon = path => h('svg.icon', { viewBox: '0 0 24 24', 'aria-hidden': 'true' }, h('path', { d: path }));
export const href = (page, parameters = {}) => `#/${page}?${query(parameters)}`.replace(/\?$/, '');
export const siloLink = name => h('a', { href: href('silos', { name }) }, name);
export const groupLink = id => h('a', { href: href('groups', { id }) }, id);
export const empty = text => h('p.empty', text);
export const meter = (share, kind = 'busy') => h(`span.meter.${kind}`, h('span', { style: `width: ${(100 * share).toFixed(1)}%` }));
export const facts = (...pairs) => h('dl.facts', pairs.filter(Boolean).map(([name, value]) => h('div', h('dt', name), h('dd', value))));

/** A text in which the quoted commands of the tool are set as code. */
export const withCommands = text => text.split(/'(orleans-raft [^']+)'/).map((part, place) => place % 2 ? h('code', part) : part);

export const heading = (title, subtitle, ...actions) =>
  h('div.heading', h('div', h('h1', title), subtitle && h('p.soft', subtitle)), h('div.actions', actions));

export const card = (title, content, ...actions) =>
  h('section.card', title && h('div.card-head', h('h2', title), h('div.actions', actions)), content);

/** A button that changes the cluster. It is left out for a viewer who may not do that. */
export const action = (view, label, onclick, kind = 'plain') => view.access.canChange && h(`button.${kind}`, { type: 'button', 'data-key': label, onclick }, label);

export const select = (label, value, options, onchange) =>
  h('label', label, h('select', { onchange: event => onchange(event.target.value) },
    options.map(([key, text]) => h('option', { value: key, selected: key === (value ?? '') }, text))));

export const search = (label, value, placeholder, onchange) =>
  h('label.grow', label, h('input', { type: 'search', value: value ?? '', placeholder, autocomplete: 'off', spellcheck: 'false', oninput: event => onchange(event.target.value) }));

/**
 * A table. A column has a title, cell(row), and optionally: isNumber; isMinor, which hides it on a narrow screen; and
 * sort, a function that its title calls, with isSorted.
 */
export function table(rows, key, columns) {
  const shown = columns.filter(Boolean);
  const classes = column => (column.isNumber ? '.number' : '') + (column.isMinor ? '.minor' : '');
  return h('div.scroll', h('table',
    h('thead', h('tr', shown.map(column => h(`th${classes(column)}`, { scope: 'col', 'aria-sort': column.isSorted && 'other' },
      column.sort ? h('button.sort', { type: 'button', onclick: column.sort }, column.title) : column.title)))),
    h('tbody', rows.map(row => h('tr', { 'data-key': key(row) }, shown.map(column => h(`td${classes(column)}`, column.cell(row))))))));
}

/** The buttons below a listing that the API returns in pages. */
export const cursorPager = (view, shown, next) => (next || view.parameters.after) && h('div.pager',
  h('span.soft', `${number(shown)} shown`),
  h('button', { type: 'button', disabled: !view.parameters.after, onclick: () => view.set({ after: null }) }, 'First'),
  h('button', { type: 'button', disabled: !next, onclick: () => view.go({ after: next }) }, 'Next'));

let toastTimer;

export function toast(text) {
  const box = document.getElementById('toast');
  box.textContent = text;
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => { box.textContent = ''; }, 6000);
}

export const closeDialog = () => document.getElementById('dialog').close();

/** A dialog that only says something, such as why an action is refused. Returns a function that tells whether it is still shown. */
export function inform(title, text) {
  const dialog = document.getElementById('dialog');
  const paragraph = h('p', { role: 'status' }, withCommands(text));
  dialog.replaceChildren(h('form', h('h2', { id: 'dialog-title' }, title), paragraph,
    h('div.actions', h('button', { type: 'button', autofocus: true, onclick: closeDialog }, 'Close'))));
  dialog.showModal();
  return () => dialog.open && paragraph.isConnected;
}

/** Asks the silo what an action would do. It shows the silo's error, or else the refusal or the confirmation that describe(answer) returns. */
export async function confirmPlan(view, title, route, describe) {
  const isShown = inform(title, 'Checking what would happen…');
  const [{ value, reason }] = await Promise.allSettled([get(route)]);
  if (!isShown()) {
    return;
  }
  closeDialog();
  const plan = reason ? { refusal: reason.message } : describe(value);
  if (plan.refusal) {
    inform(title, plan.refusal);
  } else {
    confirm(view, { title, ...plan });
  }
}

/** Asks for a job until it has ended, or until isOver(job). */
export async function followJob(job, isOver) {
  while (job.state === 'running' && !isOver(job)) {
    await new Promise(resolve => setTimeout(resolve, 250));
    job = await get(`jobs/${job.id}`);
  }
  return job;
}

// A job checks its request before it reports any progress. The dialog waits for that, so that it shows a refusal itself.
async function outcomeOf(answer) {
  if (!answer.startedBy) {
    return answer.message ?? 'Done.';
  }
  const began = Date.now();

  // The job has started whether or not its silo answers now.
  const job = await followJob(answer, now => Date.now() - began > (now.total > 0 ? 1500 : 30000)).catch(() => answer);
  if (job.state === 'failed') {
    throw new Error(job.message);
  }
  return job.state === 'succeeded' ? `Done: ${job.title}` : `Started: ${job.title}`;
}

// The field whose name or value a refusal has, or else the first that was filled in. A typed confirmation has no name, and needs no correction.
function fieldToCorrect(form, message) {
  const fields = [...form.querySelectorAll('[name]')];
  return fields.find(one => message.includes(`'${one.name}'`)) ?? fields.find(one => one.value && message.includes(one.value))
    ?? fields.find(one => one.value) ?? fields[0];
}

/**
 * Says what an action will do, and does it only after confirmation. A field has a name, a label and optionally choices
 * or a placeholder. With a phrase, the button stays disabled until that phrase is typed. run(values, isClosed) makes the
 * request. If it only reads, closing the dialog cancels it. A change that was sent can't be taken back, and reports its outcome.
 */
export function confirm(view, { title, text, fields = [], phrase, verb, isDangerous, onlyReads, run, then }) {
  const dialog = document.getElementById('dialog');
  const problem = h('p.notice.bad', { role: 'alert', hidden: true });
  const submit = h(isDangerous ? 'button.danger' : 'button.primary', { disabled: Boolean(phrase) }, verb);
  const cancel = h('button', { type: 'button', autofocus: !phrase && !fields.length, onclick: closeDialog }, 'Cancel');
  const isClosed = () => !dialog.open || !submit.isConnected;
  let isRunning = false;
  const onsubmit = async event => {
    event.preventDefault();
    [isRunning, submit.disabled, problem.hidden, cancel.textContent] = [true, true, true, onlyReads ? 'Cancel' : 'Close'];
    cancel.focus();
    try {
      const outcome = await outcomeOf(await run(Object.fromEntries([...new FormData(event.target)].filter(([, value]) => value)), isClosed));
      if (!isClosed()) {
        closeDialog();
        toast(outcome);
        (then ?? view.refresh)();
      } else if (!onlyReads) {
        toast(outcome);
        view.refresh();
      }
    } catch (error) {
      [isRunning, problem.textContent, problem.hidden, submit.disabled, cancel.textContent] = [false, error.message, false, false, 'Cancel'];
      if (isClosed() && !onlyReads) {
        toast(error.message);
      } else if (!isClosed()) {
        fieldToCorrect(event.target, error.message)?.focus();
      }
    }
  };
  dialog.replaceChildren();
  patch(dialog, h('form', { onsubmit },
    h('h2', { id: 'dialog-title' }, title),
    [text].flat().filter(Boolean).map(paragraph => h('p', paragraph)),
    fields.map(({ name, label, choices, placeholder }) => h('label', label,
      choices ? h('select', { name, required: true }, choices.map(choice => h('option', choice))) : h('input', { name, placeholder }))),
    phrase && h('label', `Type “${phrase}” to confirm`, h('input', { autocomplete: 'off', oninput: event => { submit.disabled = isRunning || event.target.value !== phrase; } })),
    problem,
    h('div.actions', cancel, submit)));
  dialog.showModal();
}
