// Prints "none" if the npm project in the given directory is known to need neither a compiler nor git.
// It runs on whichever Node the machine has. After any failure, the project gets both.
const fs = require("fs");
process.chdir(process.argv[1]);
const parse = (file) => JSON.parse(fs.readFileSync(file, "utf8"));
const lock = parse(fs.existsSync("npm-shrinkwrap.json") ? "npm-shrinkwrap.json" : "package-lock.json");

// Any other library with an install hook may be a native module.
const COMPILE_NOTHING = `@nestjs/core @parcel/watcher @prisma/client @prisma/engines @scarf/scarf @sentry/cli @swc/core
  @tailwindcss/oxide core-js core-js-pure cypress es5-ext esbuild msw prisma protobufjs unrs-resolver vue-demi`.split(/\s+/);
// These tools, or a script or another project that may use them.
const TOOL_CALL = /\b(git|c?make|g?cc|gyp|patch|perl|xz|bzip2|(ba)?sh|python3?|cargo|go|yarn|pnpm)\b|[cg]\+\+/;
const INSTALLATION = /\bnpm( [^&;|]*)? (i|ci|(clean-)?install|rebuild)\b/;

function needsTools([place, library]) {
  const name = place.replace(/.*node_modules\//, "");
  const isForOtherSystem = library.os && library.os.every((system) => system !== "linux" && !system.startsWith("!"));
  const isPrebuiltSharp = name === "sharp" && "@img/sharp-linux-x64" in (library.optionalDependencies || {});
  const mayCompile = library.hasInstallScript && !isForOtherSystem && !isPrebuiltSharp && !COMPILE_NOTHING.includes(name);
  return mayCompile || library.link || /^git/.test(library.resolved) || /\b(git|gyp|cmake)\b/.test(name);
}

const libraries = Object.entries(lock.packages).filter(([place]) => place);
const scripts = Object.values(parse("package.json").scripts || {});
const callsTool = (line) => TOOL_CALL.test(line) || INSTALLATION.test(line);
// Beside another manager's lock file, npm's may be outdated.
const isPlain = !["binding.gyp", "pnpm-lock.yaml", "yarn.lock"].some(fs.existsSync) && !libraries.some(needsTools) && !scripts.some(callsTool);
console.log(isPlain ? "none" : "some");
