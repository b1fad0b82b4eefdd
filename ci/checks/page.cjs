// Opens a page of a report as people do and says what is wrong with it: called by ci/checks/page.
"use strict";
const fs = require("node:fs");
const path = require("node:path");
const { pathToFileURL } = require("node:url");
const puppeteer = require("puppeteer-core");

const [chromium, file, home, picture] = process.argv.slice(2);
const axe = fs.readFileSync(require.resolve("axe-core/axe.min.js"), "utf8");
const address = pathToFileURL(file).href;
const widths = { desktop: [1280, 900], phone: [390, 844] };
const problems = [];
const wrong = (where, what) => problems.push(`${where}: ${what}`);

async function open(browser, where, { width, height, scheme = "light", script = true }) {
  const page = await browser.newPage();
  await page.setViewport({ width, height, deviceScaleFactor: 1 });
  await page.emulateMediaFeatures([
    { name: "prefers-color-scheme", value: scheme },
    { name: "prefers-reduced-motion", value: "reduce" },
  ]);
  await page.setJavaScriptEnabled(script);
  page.on("console", (said) => wrong(where, `console: ${said.text()}`));
  page.on("pageerror", (error) => wrong(where, `script: ${error.message}`));
  page.on("request", (request) => {
    // The browser makes its filters for colour vision from such addresses.
    const filter = where === "red-green" && request.url().startsWith("data:image/svg+xml,");
    if (request.url() !== address && !filter) wrong(where, `loads ${request.url()}`);
  });
  await page.goto(address);
  return page;
}

// Tables outside of folded data that have to be moved to be read.
const cutOff = () => [...document.querySelectorAll(".wide > table")]
  .filter((table) => !table.closest("details:not([open])"))
  .filter((table) => table.offsetWidth > table.parentElement.clientWidth)
  .map((table) => table.caption.innerText);

async function look(browser, device, scheme) {
  const where = `${device}, ${scheme}`;
  const [width, height] = widths[device];
  const page = await open(browser, where, { width, height, scheme });
  await page.screenshot({ path: path.join(home, `${device}-${scheme}.png`), fullPage: true });
  const wide = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
  if (wide > 0) wrong(where, `${wide} px wider than the window`);
  if (device === "desktop") {
    for (const caption of await page.evaluate(cutOff)) wrong(where, `the table "${caption}" is cut off`);
  }
  await page.evaluate(() => document.querySelectorAll("details").forEach((one) => (one.open = true)));
  await page.evaluate(axe);
  const found = await page.evaluate(() => window.axe.run(document, { resultTypes: ["violations"] }));
  for (const violation of found.violations) {
    const nodes = violation.nodes.slice(0, 5).map((node) => `\n    ${node.html.slice(0, 160)}` +
      `\n      ${node.failureSummary.replaceAll("\n", " ")}`);
    wrong(where, `axe ${violation.id}, ${violation.nodes.length} times: ${violation.help}${nodes.join("")}`);
  }
  // What axe cannot decide is counted: it is not a success.
  console.log(`${where}: ${found.passes.length} rules of axe pass, ${found.violations.length} do ` +
    `not, ${found.incomplete.length} are for people: ${found.incomplete.map((one) => one.id)}`);
  await page.close();
}

// The first heading of figures outside of folded data, and the values below it, as they stand.
const heading = "section > .wide > table[data-sort] thead th.n button";
const shownValues = (button) => {
  const head = button.closest("th");
  const rows = [...button.closest("table").tBodies[0].rows];
  return rows.map((row) => row.cells[head.cellIndex].dataset.value)
    .filter((value) => value !== undefined).map(Number);
};

async function sorts(browser) {
  const where = "sorting";
  const page = await open(browser, where, { width: 1280, height: 900 });
  const button = await page.$(heading);
  if (!button) return wrong(where, "no table sorts");
  const written = await button.evaluate(shownValues);
  const up = written.slice().sort((a, b) => a - b);
  const expected = [["ascending", up], ["descending", up.slice().reverse()], [null, written]];
  await button.focus();
  for (const [state, values] of expected) {
    await page.keyboard.press("Enter");
    const said = await button.evaluate((one) => one.closest("th").getAttribute("aria-sort"));
    if (said !== state) wrong(where, `aria-sort is ${said} and not ${state}`);
    const shown = await button.evaluate(shownValues);
    if (String(shown) !== String(values)) wrong(where, `${state}: ${shown}`);
  }
  await page.close();
}

async function keyboard(browser) {
  const page = await open(browser, "keyboard", { width: 1280, height: 900 });
  await page.keyboard.press("Tab");
  const first = await page.evaluate(() => document.activeElement.className);
  if (first !== "skip") wrong("keyboard", `the first stop is ${first}, not the skip link`);
  await page.keyboard.press("Enter");
  const then = await page.evaluate(() => document.activeElement.id);
  if (then !== "content") wrong("keyboard", `the skip link leads to ${then}`);
  await page.close();
}

async function withoutScript(browser) {
  const text = async (script) => {
    const page = await open(browser, "without script", { width: 1280, height: 900, script });
    const all = await page.evaluate(() => {
      for (const control of document.querySelectorAll(".scripted")) control.remove();
      return document.querySelector("main").innerText;
    });
    await page.close();
    return all.replace(/\s+/g, " ");
  };
  if ((await text(true)) !== (await text(false))) wrong("without script", "the text differs");
}

// What the picture shows now.
const moment = () => {
  const shown = (selector) => [...document.querySelectorAll(selector)].filter((one) => one.checkVisibility());
  return {
    second: document.querySelector(".player input").valueAsNumber,
    clock: document.querySelector(".clock b").textContent,
    titles: shown(".story strong").map((one) => one.textContent),
    items: shown(".stage li[data-when]").map((one) => one.className + one.textContent).join(),
    boxes: shown(".cluster .box").length,
    lostNodes: shown(".nodes .state.lost").length,
    users: shown(".users dd").map((one) => one.textContent),
  };
};

// Chooses every failure and moves through the first one, all by keyboard.
async function plays(browser) {
  const where = "picture";
  const page = await open(browser, where, { width: 1280, height: 900 });
  if (!(await page.$(".player"))) return page.close();
  const expect = (holds, what) => holds || wrong(where, what);
  const press = async (selector, key) => {
    await page.focus(selector);
    await page.keyboard.press(key);
    return page.evaluate(moment);
  };
  const titles = await page.$$eval(".player option", (all) => all.map((one) => one.textContent));
  for (const [at, title] of titles.entries()) {
    const chosen = await press(".player select", at === 0 ? "Home" : "ArrowDown");
    expect(String(chosen.titles) === title, `"${title}" is chosen, and "${chosen.titles}" is shown`);
    const start = await press(".player input", "Home");
    expect(start.clock === "0:00" && start.boxes > 0, `${title}: no cluster at the start`);
    expect(start.lostNodes === 0, `${title}: a node is lost before the failure`);
  }
  await press(".played summary", "Enter");
  const first = await press(".played .show", "Enter");
  expect(String(first.titles) === titles[0], "the list does not lead to the picture");
  const start = await press(".player input", "Home");
  const end = await press(".player input", "End");
  expect(end.users.every((text) => /^(\d+%|no requests)$/.test(text)), `users: ${end.users}`);
  if (end.second === 0) return page.close();
  await press(".player input", "Home");
  expect((await press(".player input", "ArrowRight")).clock === "0:01", "an arrow is not one second");
  await press(".player input", "Home");
  const next = await press(".player .later", "Enter");
  expect(next.second > 0 && next.items !== start.items, "the next change changes nothing");
  expect((await press(".player .earlier", "Enter")).items === start.items, "no way back");
  await press(".player .play", "Enter");
  await page.waitForFunction(() => document.querySelector(".player input").valueAsNumber > 1);
  const paused = await press(".player .play", "Enter");
  await new Promise((done) => setTimeout(done, 400));
  expect((await page.evaluate(moment)).second === paused.second, "it does not pause");
  console.log(`picture: ${titles.length} failures chosen, and the first one played`);
  await page.close();
}

async function paper(browser) {
  const page = await open(browser, "paper", { width: 1280, height: 900, scheme: "dark" });
  // On a busy machine a long page needs more than the default of 30 s.
  await page.pdf({ path: path.join(home, "page.pdf"), preferCSSPageSize: true, printBackground: false, timeout: 0 });
  await page.close();
}

// As people see it who cannot tell red from green: for looking at.
async function redGreen(browser) {
  const page = await open(browser, "red-green", { width: 1280, height: 1400 });
  await page.emulateVisionDeficiency("deuteranopia");
  await page.screenshot({ path: path.join(home, "desktop-deuteranopia.png") });
  await page.close();
}

async function forDocumentation(browser) {
  const page = await open(browser, "documentation", { width: 1280, height: 1500 });
  // The loss of a provider shows the most.
  const provider = await page.$$eval(".player option", (all) => all.find((one) => /^provider /.test(one.text))?.value);
  if (provider) await page.select(".player select", provider);
  // Down to the end of an element, and without the navigation.
  const downTo = (selector) => page.evaluate((last) => {
    const { left, width } = document.querySelector("main").getBoundingClientRect();
    const bottom = document.querySelector(last)?.getBoundingClientRect().bottom ?? innerHeight;
    return { x: left - 16, y: 24, width: width + 32, height: Math.round(bottom) - 8 };
  }, selector);
  await page.screenshot({ path: picture, clip: await downTo(".player") });
  await page.screenshot({ path: picture.replace(/\.\w+$/, "-top$&"), clip: await downTo(".answer") });
  const size = fs.statSync(picture).size;
  if (size >= 400_000) wrong("picture", `${size} bytes are too many for documentation`);
  await page.close();
}

(async () => {
  const browser = await puppeteer.launch({
    executablePath: chromium,
    args: [
      ...(process.getuid?.() === 0 ? ["--no-sandbox"] : []),
      "--headless=new", "--disable-gpu", "--hide-scrollbars", "--disable-quic", "--no-first-run",
      "--disable-background-networking", "--disable-component-update", "--disable-sync",
    ],
  });
  try {
    for (const device of Object.keys(widths)) {
      for (const scheme of ["light", "dark"]) await look(browser, device, scheme);
    }
    await sorts(browser);
    await keyboard(browser);
    await plays(browser);
    await withoutScript(browser);
    await paper(browser);
    await redGreen(browser);
    if (picture) await forDocumentation(browser);
  } finally {
    await browser.close();
  }
  for (const problem of problems) console.error(problem);
  console.log(`page: ${problems.length} problems; pictures in ${path.relative(process.cwd(), home)}`);
  process.exitCode = problems.length > 0 ? 1 : 0;
})();
