'use strict';
const byId = id => document.getElementById(id);
const make = (tag, parent, values = {}) => parent.appendChild(Object.assign(document.createElement(tag), values));
const say = text => { byId('status').textContent = text; };

async function ask(path, options = {}) {
  return fetch(path, { cache: 'no-store', signal: AbortSignal.timeout(15000), ...options });
}

async function act(what, path, options) {
  say(`${what} …`);
  try {
    const answer = await ask(path, options);
    say(answer.ok ? `${what}: done.` : `${what}: ${(await answer.json()).detail}`);
  } catch (error) {
    say(`${what}: ${error.message}`);
  }
  await refresh();
}

// Silos. Elements are made once and then changed, so that the keyboard's place is not lost.
const silos = new Map();
function showSilos(list) {
  const local = list.filter(silo => silo.local).length;
  for (const silo of list) {
    let card = silos.get(silo.silo);
    if (!card) {
      const box = make('div', byId('silos'), { className: 'card', id: `silo-${silo.silo}` });
      const head = make('h3', box);
      make('span', head, { textContent: silo.silo });
      card = { state: make('span', head), text: make('p', box), address: make('p', box, { className: 'hint' }) };
      if (silo.local && local > 1) {
        card.button = make('button', box, { type: 'button' });
        card.button.onclick = () => {
          const verb = card.button.dataset.verb;
          act(`${verb} ${silo.silo}`, `/raft/silos/${encodeURIComponent(silo.silo)}/${verb}`, { method: 'POST' });
        };
      }
      silos.set(silo.silo, card);
    }
    card.state.textContent = silo.status;
    card.state.className = `state ${silo.status === 'active' ? 'active' : ''}`;
    card.text.textContent = `leads ${silo.leads} of ${silo.replicas ?? '?'} groups${silo.waits ? `; waits: ${silo.waits}` : ''}`;
    card.address.textContent = silo.address ?? '';
    if (card.button) {
      const verb = silo.status === 'stopped' ? 'start' : 'stop';
      card.button.dataset.verb = verb;
      card.button.textContent = `${verb === 'stop' ? 'Stop' : 'Start'} ${silo.silo}`;
    }
  }
}

// Keys.
const keyPath = () => `/kv/${encodeURIComponent(byId('key').value)}`;
async function onKey(verb, options, tell) {
  if (!byId('keys').reportValidity()) {
    return;
  }
  const answer = byId('answer');
  answer.textContent = `${verb} …`;
  const start = performance.now();
  try {
    const response = await ask(keyPath(), options);
    const took = `${(performance.now() - start).toFixed(0)} ms`;
    answer.textContent = response.ok ? `${await tell(response)} (${took})`
      : `${response.status}: ${(await response.json()).detail} (${took})`;
  } catch (error) {
    answer.textContent = `${verb}: ${error.message}`;
  }
}
byId('keys').onsubmit = event => {
  event.preventDefault();
  onKey('put', { method: 'PUT', body: byId('value').value }, response => `stored on a majority, ETag ${response.headers.get('ETag')}`);
};
byId('get').onclick = () => onKey('get', {}, response => response.text());
byId('delete').onclick = () => onKey('delete', { method: 'DELETE' }, () => 'deleted');

async function refresh() {
  const answer = await ask('/raft/silos');
  if (!answer.ok) {
    say(`No answer from the cluster: ${(await answer.json()).detail}`);
    return;
  }
  const list = await answer.json();
  showSilos(list);
  const text = `${list.filter(silo => silo.status === 'active').length} of ${list.length} silos are active.`;
  if (!byId('status').textContent.endsWith('…')) {
    say(text);
  }
}

async function live() {
  try {
    await refresh();
  } catch (error) {
    say(`This process does not answer: ${error.message}`);
  }
  setTimeout(live, 1000);
}
say('Asking');
live();
