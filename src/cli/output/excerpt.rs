//! Crops a source excerpt and its `^^^` marker to the terminal width, keeping the marked text visible.

const ELLIPSIS: char = '…';
/// With fewer columns than this, cropping would leave nothing readable.
const MIN_WIDTH: usize = 10;

/// Whether a line has the form `  12 | …`, with or without the number.
fn is_excerpt(line: &str) -> bool {
    line.starts_with("  ")
        && line
            .split_once(" | ")
            .is_some_and(|(number, _)| number.trim().bytes().all(|b| b.is_ascii_digit()))
}

/// Crops the first two `lines` to `width`. Returns `None` unless they are an excerpt and its marker.
pub(super) fn excerpt(lines: &[&str], width: Option<usize>) -> Option<[String; 2]> {
    let [shown, mark, ..] = lines else {
        return None;
    };
    if !is_excerpt(shown) || !is_excerpt(mark) {
        return None;
    }
    let whole = [(*shown).to_owned(), (*mark).to_owned()];
    let (number, text) = shown.split_once(" | ")?;
    let (margin, mark) = mark.split_once(" | ")?;
    let gutter = number.chars().count().saturating_add(3);
    let room = width.map_or(usize::MAX, |width| width.saturating_sub(gutter));
    let text: Vec<char> = text.chars().collect();
    let before = mark.chars().take_while(|c| *c == ' ').count();
    let marked = mark.chars().count().saturating_sub(before);
    if room < MIN_WIDTH || text.len().max(before.saturating_add(marked)) <= room {
        return Some(whole);
    }
    // Keep the start of the line if the marker stays visible; otherwise place the marker a third of the way in.
    let fits = before.saturating_add(marked.min(room / 3)) < room;
    let from = if fits {
        0
    } else {
        before.saturating_sub(room / 3)
    };
    let to = from.saturating_add(room).min(text.len());
    let mut part: Vec<char> = text.get(from..to).unwrap_or_default().to_vec();
    if let Some(first) = part.first_mut().filter(|_| from > 0) {
        *first = ELLIPSIS;
    }
    if let Some(last) = part.last_mut().filter(|_| to < text.len()) {
        *last = ELLIPSIS;
    }
    let before = before.saturating_sub(from);
    let marked = marked.min(room.saturating_sub(before));
    Some([
        format!("{number} | {}", part.into_iter().collect::<String>()),
        format!("{margin} | {}{}", " ".repeat(before), "^".repeat(marked)),
    ])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn shown(text: &str, before: usize, marked: usize, width: usize) -> String {
        let line = format!("  12 | {text}");
        let mark = format!("     | {}{}", " ".repeat(before), "^".repeat(marked));
        excerpt(&[&line, &mark], Some(width)).unwrap().join("\n")
    }

    #[test]
    fn a_long_line_is_cropped_around_the_marker() {
        let line =
            r#"provides = { kind = "custom", port = "x", template = "list.j2", check = [] }"#;
        insta::assert_snapshot!([shown(line, 37, 3, 80), shown(line, 37, 3, 60), shown(line, 37, 3, 30), shown(line, 0, 76, 40)].join("\n\n"), @r#"
        12 | provides = { kind = "custom", port = "x", template = "list.j2", check = …
           |                                      ^^^

        12 | provides = { kind = "custom", port = "x", template =…
           |                                      ^^^

        12 | …ort = "x", template =…
           |        ^^^

        12 | provides = { kind = "custom", po…
           | ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
        "#);
        assert_eq!(excerpt(&["a | b", "c"], Some(10)), None);
    }

    proptest! {
        #[test]
        fn the_marker_stays_aligned_and_within_the_width(text in "[a-z ]{1,200}", at in 0_usize..200, marked in 1_usize..200, width in 17_usize..120) {
            let length = text.chars().count();
            let at = at % length;
            let marked = marked.min(length - at);
            let lines = shown(&text, at, marked, width);
            let (line, mark) = lines.split_once('\n').unwrap();
            prop_assert!(line.chars().count() <= width && mark.chars().count() <= width);
            let above = line.chars().nth(mark.find('^').unwrap());
            prop_assert_eq!(above, text.chars().nth(at));
        }
    }
}
