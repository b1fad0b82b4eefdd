//! Matches names against patterns, in which `*` stands for any text.

pub(crate) fn glob(pattern: &str, text: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else {
        return pattern == text;
    };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    let inner = text
        .strip_prefix(first)
        .and_then(|it| it.strip_suffix(last));
    let mut parts = middle.split('*');
    inner
        .and_then(|it| parts.try_fold(it, |text, part| Some(text.split_once(part)?.1)))
        .is_some()
}
