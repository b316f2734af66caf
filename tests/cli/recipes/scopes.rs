//! A variable blocks the push only if the application needs it to start, or if its default is public.

use super::{NODE, init};

const TASK: &str = "set each one that production needs: PAY_SECRET\n";

#[test]
fn a_secret_that_only_a_function_reads_is_a_task() {
    for file in [
        (
            "src/a.ts",
            "export const logins = {\n  gitlab: () => provider({ secret: process.env.PAY_SECRET! }),\n}",
        ),
        (
            "src/a.ts",
            "export default { pay: () => provider({ secret: process.env.PAY_SECRET! }) }",
        ),
        (
            "src/a.ts",
            "const all = [{\n  build: () =>\n    Pay({\n      id: 'a, b',\n      secret: process.env.PAY_SECRET!,\n    }),\n}]",
        ),
        (
            "src/a.ts",
            "function key() { return process.env.PAY_SECRET! }",
        ),
        (
            "src/a.ts",
            "class Pay {\n  key(): string {\n    return process.env.PAY_SECRET!\n  }\n}",
        ),
        (
            "src/a.ts",
            "export default (request) => pay(request, process.env.PAY_SECRET!)",
        ),
        (
            "src/a.js",
            "app.post('/', (request) => {\n  pay(process.env.PAY_SECRET)\n})",
        ),
        (
            "src/a.py",
            "LOGINS = {'pay': lambda: os.environ['PAY_SECRET']}",
        ),
        (
            "src/a.py",
            "def pay():\n    return os.environ['PAY_SECRET']",
        ),
        ("config/a.rb", "Pay.key = -> { ENV.fetch('PAY_SECRET') }"),
        (
            "src/a.go",
            "func pay() {\n\tuse(os.Getenv(\"PAY_SECRET\"))\n}",
        ),
    ] {
        init(&[NODE, file], &[TASK, "!secrets.pay"]);
    }
}

#[test]
fn every_other_secret_blocks_the_push() {
    for file in [
        (
            "src/a.ts",
            "const pay = () => provider(process.env.PAY_SECRET ?? 'public')",
        ),
        (
            "src/a.ts",
            "const pay = () => process.env.PAY_SECRET!\nconst key = process.env.PAY_SECRET!",
        ),
        (
            "src/a.ts",
            "const pay = make({ log: () => 1, key: process.env.PAY_SECRET! })",
        ),
        (
            "src/a.ts",
            "const pay = make({\n  log: () => 1,\n  key: process.env.PAY_SECRET!,\n})",
        ),
        (
            "src/a.ts",
            "const pay: () => string = make(process.env.PAY_SECRET!)",
        ),
        (
            "src/a.ts",
            "const all = hosts.map((host) => pay(host, process.env.PAY_SECRET!))",
        ),
        (
            "src/a.ts",
            "const pay = (() => make(process.env.PAY_SECRET!))()",
        ),
        (
            "src/a.ts",
            "const load = () => make(process.env.PAY_SECRET!)\nexport const pay = load()",
        ),
        (
            "src/a.ts",
            "export default () => ({\n  key: process.env.PAY_SECRET!,\n})",
        ),
        (
            "src/a.ts",
            "const pay = registerAs(\n  'pay',\n  (): Pay => ({\n    key: process.env.PAY_SECRET!,\n  }),\n)",
        ),
        (
            "src/a.ts",
            "export const getConfig = () => ({\n  key: process.env.PAY_SECRET!,\n})",
        ),
        (
            "src/a.ts",
            "class Settings {\n  key = process.env.PAY_SECRET!\n}",
        ),
        (
            "src/a.ts",
            "function load() {\n  z.object({ PAY_SECRET: z.string() }).parse(process.env)\n}",
        ),
        (
            "src/a.py",
            "class S:\n    key: str = field(default_factory=lambda: os.environ['PAY_SECRET'])",
        ),
        (
            "src/a.py",
            "def pay(key: str = os.environ['PAY_SECRET']):\n    pass",
        ),
        (
            "src/a.py",
            "def pay():\n    return os.getenv('PAY_SECRET', 'public')",
        ),
        (
            "config/a.rb",
            "Pay.configure do |pay|\n  pay.key = ENV.fetch('PAY_SECRET')\nend",
        ),
    ] {
        init(&[NODE, file], &["to do  export PAY_SECRET before"]);
    }
}

#[test]
fn a_default_or_a_request_is_no_task() {
    init(
        &[
            NODE,
            (
                "src/a.js",
                "process.env.PAY_KEY || ''\nconst pay = () => process.env.PAY_KEY!",
            ),
            (
                "src/a.py",
                "def serve(environ, start):\n    environ['PATH_INFO']",
            ),
        ],
        &["#   PAY_KEY\n", "!production needs:"],
    );
}

#[test]
fn elixir_requires_the_variables_of_production() {
    for condition in [
        "if config_env() == :prod",
        "if config_env() in [:prod, :staging]",
        "unless config_env() == :test",
    ] {
        let code = format!(
            "{condition} do\n  config :shop, id: System.fetch_env!(\"CLIENT_ID\")\n  \
             key =\n    System.get_env(\"PAY_SECRET\") ||\n      raise \"missing\"\n  \
             name = System.get_env(\"FLY_APP_NAME\") || raise \"missing\"\n  \
             if System.get_env(\"MAIL\") do\n    System.fetch_env!(\"MAIL_KEY\")\n  end\n\
             else\n  System.fetch_env!(\"LOCAL_KEY\")\nend"
        );
        init(
            &[
                ("Dockerfile", "FROM elixir\nCOPY . .\nCMD shop"),
                ("config/runtime.exs", &code),
            ],
            &[
                "set them in `env`: CLIENT_ID, FLY_APP_NAME\n",
                "to do  export PAY_SECRET before",
                "production needs: LOCAL_KEY, MAIL_KEY\n",
            ],
        );
    }
}

#[test]
fn a_function_keeps_its_directory_and_the_environment_that_it_is_given() {
    let uploads = (
        "src/a.js",
        "export const directory = () => process.env.UPLOAD_DIR!;",
    );
    init(&[NODE, uploads], &[r#"persist = ["upload_dir/"]"#]);
    let settings = "def load(environ):\n    return environ['SECRET_KEY']\nload(os.environ)";
    init(&[NODE, ("src/a.py", settings)], &["env.SECRET_KEY ="]);
}

#[test]
fn an_sqlite_database_does_not_stay_in_memory() {
    let code = "new Database(process.env.DATABASE_URL || 'file:app.db?mode=memory&cache=shared')";
    init(
        &[
            ("package.json", r#"{"scripts": {"start": "node ."}}"#),
            ("src/a.js", code),
        ],
        &[r#"env.DATABASE_URL = "file:data/app.db""#],
    );
}
