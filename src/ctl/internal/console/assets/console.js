// Posts links and forms to the views, and applies the updates that they stream back (see update in request.go).

const $ = selector => document.querySelector(selector);
const main = $('main'), tree = $('#tree'), dialog = $('#change'), notice = $('#notice'), alerts = $('#alerts');

// The session. sessionStorage belongs to this port and this tab; a new tab asks the others.

const tabs = new BroadcastChannel('session');
tabs.onmessage = ({data}) => {
  if (!data && sessionStorage.token) tabs.postMessage(sessionStorage.token);
  if (data && !sessionStorage.token) begin(data);
};

function begin(token) {
  sessionStorage.token = token;
  navigate();
}

async function login(code) {
  try {
    const token = await (await post('/session', code)).text();
    tabs.postMessage(token);
    begin(token);
  } catch (error) {
    navigate();
    if (!sessionStorage.token) showError(main, error);
  }
}

async function post(path, body, signal) {
  const send = () => fetch(path, {method: 'POST', body, signal, headers: {'Quoin-Session': sessionStorage.token ?? ''}});
  // A connection can close just as it is used. One retry is safe, since a change applies only once.
  const response = await send().catch(send);
  if (response.ok) return response;
  if (response.status === 401 && path !== '/session') {
    delete sessionStorage.token;
    askForCode();
  }
  throw new Error(await response.text());
}

function askForCode() {
  loads.forEach(load => load.abort());
  dialog.close();
  tree.hidden = true;
  alerts.replaceChildren();
  main.replaceChildren($('#login').content.cloneNode(true));
  main.querySelector('input').focus();
}

// Updates.

// The only place where text becomes HTML. The text comes from the server's templates, which escape keys and values.
const policy = window.trustedTypes?.createPolicy('fragments', {createHTML: html => html});
function parse(html) {
  const template = document.createElement('template');
  template.innerHTML = policy?.createHTML(html) ?? html;
  return template.content;
}

// patch changes only what differs, which keeps the focus, the selection and a screen reader's position.
function patch(element, wanted) {
  const have = [...element.childNodes], want = [...wanted.childNodes];
  have.slice(want.length).forEach(node => node.remove());
  want.forEach((node, i) => {
    if (!have[i]) element.append(node);
    else if (have[i].cloneNode().isEqualNode(node.cloneNode())) patch(have[i], node);
    else have[i].replaceWith(node);
  });
}

function apply(element, update) {
  if (update.error) throw new Error(update.error);
  if (update.done) return changed(update);
  const target = update.target ? element.querySelector('#' + update.target) : element, content = parse(update.html);
  if (target.dataset.newest) {
    target.prepend(content);
    while (target.children.length > target.dataset.newest) target.lastChild.remove();
  } else if (update.add) target.append(content);
  else if (update.target) patch(target, content);
  else target.replaceChildren(content);
}

// markStale keeps a notice at the top of an element. One is enough for a folder and those below it.
function markStale(element, text) {
  for (let e = element; e; e = e.parentElement) if (e.firstElementChild?.className === 'stale') return;
  const note = document.createElement(element.matches('ul') ? 'li' : 'p');
  note.className = 'stale';
  note.textContent = text;
  element.prepend(note);
}

// Every page comes with the alerts. This keeps them current while it stays open.
async function followAlerts() {
  try {
    const line = sessionStorage.token && !document.hidden && await (await post('/view/alerts')).text();
    if (line) patch(alerts, parse(JSON.parse(line).html));
  } catch {
    // The next page that is loaded reports the lost connection.
  }
  setTimeout(followAlerts, 3000);
}

function showError(element, error) {
  const message = document.createElement('p');
  message.className = 'error';
  message.role = 'alert';
  message.textContent = error instanceof TypeError ? 'Lost the connection to quoinctl console. If it is still running, try again.' : error.message;
  element.prepend(message);
}

// split returns the name and the parameters of an address like #/key?key=a.
function split(address) {
  const [, name, query] = address.match(/^#\/([\w/-]+)\??(.*)$/) ?? [, 'overview', ''];
  return [name, new URLSearchParams(query)];
}

const loads = new Map(); // from each element that is being filled to its AbortController

function stop(within) {
  for (const [element, load] of loads) if (within.contains(element)) load.abort();
}

// load fills an element from a view, and calls shown after the first update.
async function load(element, address, {body, shown} = {}) {
  stop(element);
  const controller = new AbortController(), [name, query] = split(address);
  loads.set(element, controller);
  element.dataset.state = 'loading';
  try {
    const response = await post('/view/' + name, body ?? query, controller.signal);
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = '', chunk, stale; !(chunk = await reader.read()).done;) {
      const lines = (rest + chunk.value).split('\n');
      rest = lines.pop();
      for (const line of lines) {
        controller.signal.throwIfAborted();
        const update = JSON.parse(line);
        if (update.alerts) {
          patch(alerts, parse(update.html));
          continue;
        }
        stale ??= update.stale;
        if (!update.stale) apply(element, update);
        else if (element.dataset.state === 'loading') continue;
        if (stale) markStale(element, stale);
        if (element.dataset.state === 'loading') shown?.();
        element.dataset.state = 'busy';
      }
    }
    if (loads.get(element) === controller) element.dataset.state = 'done';
  } catch (error) {
    if (loads.get(element) !== controller) return;
    if (!controller.signal.aborted) {
      if (element.dataset.state === 'loading') element.replaceChildren();
      showError(element, error);
    }
    element.dataset.state = controller.signal.aborted ? 'paused' : 'failed';
    element.querySelector('[data-pause]')?.replaceChildren('Restart');
  } finally {
    if (loads.get(element) === controller) loads.delete(element);
    controller.abort();
  }
}

// Navigation.

function navigate() {
  if (location.hash.startsWith('#code=')) {
    const code = location.hash.slice('#code='.length);
    history.replaceState(null, '', '/');
    return login(code);
  }
  if (!sessionStorage.token) {
    tabs.postMessage('');
    return askForCode();
  }
  // An address can come from anywhere, so it opens only pages, never a change.
  const pages = [...document.querySelectorAll('[data-views]')];
  const page = pages.find(link => link.dataset.views.split(' ').includes(split(location.hash)[0]));
  if (!page) return go('#/overview');
  pages.forEach(link => link.ariaCurrent = link === page ? 'page' : null);
  dialog.close();
  notice.replaceChildren();
  if (!$('#banner span')) load($('#banner'), '#/banner');
  if (page.hash === '#/keys' && (tree.hidden || location.hash === page.hash)) loadFolder(tree.firstChild);
  tree.hidden = page.hash !== '#/keys';
  load(main, location.hash, {shown() {
    document.title = main.querySelector('h1').textContent + ' · quoin console';
    main.focus();
    reveal(tree);
  }});
}

function go(address) {
  if (address !== location.hash) history.pushState(null, '', address);
  navigate();
}

const loadFolder = list => load(list, list.dataset.source).then(() => reveal(list));

// reveal opens the folders above the page's key, and marks the key.
function reveal(part) {
  const above = [...main.querySelectorAll('.crumbs a')].map(link => link.hash), key = split(location.hash)[1].get('key');
  for (const link of part.querySelectorAll('a')) {
    if (above.includes(link.hash)) link.parentNode.open = true;
    link.ariaCurrent = key && split(link.hash)[1].get('key') === key ? 'true' : null;
  }
}

function change(address, body) {
  dialog.firstChild.replaceChildren();
  if (!dialog.open) dialog.showModal();
  $('#close').focus();
  load(dialog.firstChild, address, {body});
}

function changed({done, next}) {
  tree.hidden = true; // so that it is loaded again
  go(next);
  notice.textContent = done;
}

async function download(address, file) {
  const [name, query] = split(address), link = document.createElement('a');
  notice.textContent = `Reading ${file}…`;
  let stale = '';
  try {
    const response = await post('/download/' + name, query);
    link.href = URL.createObjectURL(await response.blob());
    stale = response.headers.get('Quoin-Stale');
    link.download = file;
    link.click();
    setTimeout(URL.revokeObjectURL, 60_000, link.href);
  } catch (error) {
    showError(main, error);
  }
  notice.replaceChildren();
  if (stale) markStale(main, stale);
}

// copy takes the text from the address in data-from, or from data-copy, or else from the element before the button.
async function copy(button) {
  const {from, copy: text} = button.dataset, label = button.idleText ??= button.textContent;
  try {
    if (from) {
      // A browser lets a page write only right after the click, so the clipboard gets a promise.
      const [name, query] = split(from), type = 'text/plain';
      const value = post('/download/' + name, query).then(async response => new Blob([await response.blob()], {type}));
      await Promise.all([value, navigator.clipboard.write([new ClipboardItem({[type]: value})])]);
    } else await navigator.clipboard.writeText(text || button.previousElementSibling.textContent);
  } catch (error) {
    return showError(dialog.open ? dialog.firstChild : main, new Error('Nothing was copied. ' + error.message));
  }
  button.textContent = $('#copied').textContent = 'Copied';
  setTimeout(() => {
    button.textContent = label;
    $('#copied').textContent = '';
  }, 1500);
}

addEventListener('hashchange', navigate);

addEventListener('click', event => {
  const control = event.target.closest('button, a');
  if (!control || event.ctrlKey || event.metaKey || event.shiftKey) return;
  const data = control.dataset, list = control.closest('ul');
  if (control.id === 'skip') main.focus();
  else if (control.id === 'close') dialog.close();
  else if (data.change) event.detail > 1 || change(data.change); // a double click must not reach the button that confirms
  else if ('copy' in data) copy(control);
  else if (data.download) download(data.download, data.name);
  else if (data.page) load(list, data.page).then(() => list.querySelector('a, summary')?.focus());
  else if ('pause' in data) loads.has(main) ? stop(main) : navigate();
  else if (control.hash === location.hash) navigate();
});

addEventListener('submit', event => {
  event.preventDefault();
  const form = event.target, action = form.getAttribute('action'), body = new FormData(form);
  if ('login' in form.dataset) login(body.get('code'));
  else if (action.startsWith('#/change/')) change(action, body);
  else if (form.dataset.into) load($('#' + form.dataset.into), action, {body});
  else go(action + '?' + new URLSearchParams(body));
});

// A closed folder forgets its entries, which bounds the tree's memory.
tree.addEventListener('toggle', ({target: folder}) => {
  const list = folder.querySelector('ul');
  if (folder.open) return loadFolder(list);
  stop(list);
  list.replaceChildren();
}, true);

tree.addEventListener('keydown', event => {
  const items = [...tree.querySelectorAll('summary, a, button')].filter(item => item.checkVisibility());
  const step = {ArrowDown: 1, ArrowUp: -1}[event.key], folder = event.target.closest('details');
  if (event.altKey || event.metaKey) return;
  if (step) items[items.indexOf(event.target) + step]?.focus();
  else if (event.key === 'ArrowRight' && folder) folder.open = true;
  else if (event.key === 'ArrowLeft' && folder) {
    folder.open = false;
    folder.firstChild.focus();
  } else return;
  event.preventDefault();
});

// A browser opens only six connections to the console, so hidden tabs give theirs up, unless a form is being filled in.
let asleep = false;
document.addEventListener('visibilitychange', () => {
  const editing = dialog.open || [...main.querySelectorAll('input')].some(input => input.value !== input.defaultValue);
  if (asleep) navigate();
  asleep = document.hidden && loads.has(main) && !!$('[data-live]') && !editing;
  if (asleep) stop(main);
});

navigate();
setTimeout(followAlerts, 3000);
