//! The scenario no-quorum of integration/clients/README.md.

use super::Suite;
use crate::library::{Endpoint, Library};
use crate::stage::LONG;

/// Returns the result and its detail.
pub fn compare(suite: &Suite, library: &dyn Library) -> Result<(&'static str, String), String> {
    let proxy = answers(suite, library, &suite.proxy)?;
    if proxy.is_empty() {
        return Ok(("pass", String::new()));
    }
    let plain = answers(suite, library, &suite.plain)?;
    let alike = proxy.iter().all(|answer| plain.contains(answer));
    let result = if alike { "pass" } else { "differs" };
    Ok((result, format!("proxy: {proxy:?}; plain: {plain:?}")))
}

/// The calls that returned instead of failing.
fn answers(suite: &Suite, library: &dyn Library, at: &Endpoint) -> Result<Vec<String>, String> {
    let lock = |name: &str| {
        let client = library.connect(at)?;
        Ok::<_, String>(client.lock(&format!("{}:{name}", library.name()), LONG))
    };
    let (mut held, mut free) = (lock("held")?, lock("free")?);
    if !held.acquire().yes {
        return Err(format!("{} did not get a free lock", library.name()));
    }
    suite.control.post("/begin-outage")?;
    let calls = [
        ("acquire", Some(free.acquire().said)),
        ("query", held.query().ok()),
        ("extend", held.extend(LONG).ok().map(|answer| answer.said)),
        ("release", Some(held.release().said)),
    ];
    suite.control.post("/end-outage")?;
    Ok(calls
        .into_iter()
        .filter_map(|(name, said)| Some(format!("{name} {}", said?)))
        .filter(|answer| !answer.contains("error"))
        .collect())
}
