//! The page is green only while it is current.

use fencedlock_lab::RunningOperator;
use fencedlock_test_servers::postgres::Db;

use super::*;
use crate::postgres::enforced;

/// Whether any element has the colour of a protected lock.
const IS_GREEN: &str = "[...document.querySelectorAll('body *')].some((one) => \
    getComputedStyle(one).getPropertyValue('--tone') === getComputedStyle(one).getPropertyValue('--green'))";
const STATE: &str = "document.getElementById('live').firstChild?.data";
const NOTICES: &str =
    "[...document.querySelectorAll('.notice')].map((notice) => notice.textContent)";

/// An enforced lock, and its page for a user whose connection to the API server passes a proxy.
struct Scene {
    browser: Browser,
    ui: Ui,
    proxy: Proxy,
    operator: RunningOperator,
    db: Db,
    lab: Lab,
}

impl Scene {
    async fn start() -> Self {
        let (lab, db) = (Lab::new().await, Db::new().await);
        let operator = enforced(&lab, &db).await;

        let direct = viewer(&lab);
        let (proxy, config) = behind_proxy(&lab, &direct).await;
        let kubeconfig = direct.with_extension("proxied");
        std::fs::write(&kubeconfig, serde_json::to_string(&config).unwrap()).unwrap();

        let (ui, browser) = open(&lab, &kubeconfig);
        wait_until_green(&browser);
        Self {
            browser,
            ui,
            proxy,
            operator,
            db,
            lab,
        }
    }
}

fn wait_until_green(browser: &Browser) {
    let state = format!("[{IS_GREEN}, {STATE}, {NOTICES}, document.title.includes('not live')]");
    browser.wait_for_value(&state, json!([true, "live", [], false]));
}

/// Waits until the page is grey, its title says so, and a sign that begins with `words` is in view.
fn wait_until_grey(browser: &Browser, words: &str) {
    let state = format!(
        "[{IS_GREEN}, {STATE}?.startsWith('{words}'), document.title.startsWith('(not live)'), \
         document.getElementById('live').getBoundingClientRect().top > 0]"
    );
    browser.wait_for_value(&state, json!([false, true, true, true]));
}

/// Waits for the notice of an outage, which must be the only one.
fn wait_for_outage(browser: &Browser) {
    let is_plain = "/^The cluster may have changed since [^ ]+ The page keeps trying to reach the API server.$/";
    browser.wait_for_value(
        &format!("{NOTICES}.map((text) => {is_plain}.test(text))"),
        json!([true]),
    );
    wait_until_grey(browser, "not current");
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_page_is_grey_while_paused_and_after_its_server_has_ended() {
        let scene = Scene::start().await;
        let browser = &scene.browser;
        browser.screenshot("live");

        // The documented permissions leave one line about the kinds that the user may not list.
        let text =
            browser.wait_for_all(&["Every declared critical lock is enforced", "Not checked"]);
        assert!(!text.contains("forbidden"), "{text}");
        browser.expand("skipped");
        browser.wait_for_text("deployments were not scanned for locks");

        // A selection keeps the list as it is, while the lock loses its protection.
        browser.script(
            "getSelection().selectAllChildren(document.querySelector('.name')); scrollTo(0, 1e6)",
        );
        let privilege = "trigger on public.t";
        let writer = &scene.db.writer;
        scene
            .db
            .admin
            .batch_execute(&format!("grant {privilege} to {writer}"))
            .await
            .unwrap();
        browser.wait_for_text("1 critical lock is not protected");
        wait_until_grey(browser, "paused");
        assert_eq!(
            browser.script("return [scrollY > 0, getSelection().isCollapsed]"),
            json!([true, false])
        );
        browser.screenshot("paused");

        browser.script("getSelection().removeAllRanges()");
        browser.wait_for_text("Unprotected critical locks");
        scene
            .db
            .admin
            .batch_execute(&format!("revoke {privilege} from {writer}"))
            .await
            .unwrap();
        wait_until_green(browser);

        kill_process(Pid::from_child(&scene.ui.child), Signal::INT).unwrap();
        wait_until_grey(browser, "not live since");
        browser.script("scrollTo(0, 0)");
        browser.screenshot("ended");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_page_is_grey_while_the_api_server_or_the_operator_is_away() {
        let Scene {
            browser,
            ui: _ui,
            proxy,
            operator,
            db: _db,
            lab,
        } = Scene::start().await;

        proxy.refuse(true);
        wait_for_outage(&browser);
        browser.screenshot("outage");
        proxy.refuse(false);
        wait_until_green(&browser);

        // The connections stay open, and no request gets an answer.
        proxy.hold(true);
        wait_for_outage(&browser);
        proxy.hold(false);
        wait_until_green(&browser);

        // The heartbeat and the proof each last for 30 seconds.
        operator.stop().await;
        browser.wait_for_all(&[
            &format!("no operator is running for namespace {}", lab.namespace),
            "ProofExpired",
        ]);
        wait_until_grey(&browser, "not current");
        assert_eq!(browser.script(&format!("return {NOTICES}.length")), 1);
        browser.screenshot("no-operator");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_page_is_grey_whenever_the_browser_has_no_recent_answer() {
        let scene = Scene::start().await;
        let browser = &scene.browser;
        let signal_ui = |signal| kill_process(Pid::from_child(&scene.ui.child), signal).unwrap();

        // A hidden tab does not listen, and is not green when it returns.
        browser.script(&format!(
            "window.seen = []; document.addEventListener('visibilitychange', () => seen.push({IS_GREEN}))"
        ));
        browser.open_tab();
        browser.return_to_first_tab();
        browser.wait_for_value("seen", json!([false, false]));
        wait_until_green(browser);

        // The back/forward cache stores the page as it is when the user leaves.
        browser.script(&format!(
            "addEventListener('pagehide', () => sessionStorage.left = {IS_GREEN})"
        ));
        browser.click("//a[@id='count:protected']");
        browser.wait_for_value("sessionStorage.left", json!("false"));
        browser.back();
        wait_until_green(browser);

        // After a laptop's sleep, only the wall clock has advanced. The timer is the page's next one.
        signal_ui(Signal::STOP);
        browser.script(&format!(
            "const now = Date.now; Date.now = () => now() + 3600e3; setTimeout(() => window.woke = {IS_GREEN}, 500)"
        ));
        browser.wait_for_value("window.woke", json!(false));
        signal_ui(Signal::CONT);
        wait_until_green(browser);

        // A server that hangs, or a dead tunnel, gives no error.
        signal_ui(Signal::STOP);
        wait_until_grey(browser, "not live since");
        signal_ui(Signal::CONT);
        wait_until_green(browser);

        browser.devtools(
            "Emulation.setScriptExecutionDisabled",
            json!({"value": true}),
        );
        browser.reload();
        browser.wait_for_text("Without JavaScript");
        assert_eq!(browser.script(&format!("return {IS_GREEN}")), false);
    }
}
