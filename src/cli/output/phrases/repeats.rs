//! Collapses repeated command output, such as that of a retried check.

/// The longest block of lines that is checked for repetition.
const MAX_BLOCK_LINES: usize = 5;

/// Returns each run of repeated lines once, with its count.
pub(crate) fn folded(lines: &[String]) -> Vec<String> {
    let collapsed = runs(lines).into_iter().map(|(line, times)| match times {
        1 => line.to_owned(),
        times => format!("{line}  ({times} times)"),
    });
    collapsed.collect()
}

/// Run-length encodes lines. Each line of a repeated block gets the block's count.
fn runs(lines: &[String]) -> Vec<(&str, usize)> {
    let mut runs: Vec<(&str, usize)> = Vec::new();
    let mut rest = lines;
    while let Some((line, remainder)) = rest.split_first() {
        let repeated = (1..=MAX_BLOCK_LINES)
            .map(|length| (length, repeats(rest, length)))
            .find(|(_, times)| *times > 1);
        match repeated {
            Some((length, times)) => {
                let (block, _) = rest.split_at(length);
                runs.extend(block.iter().map(|line| (line.as_str(), times)));
                rest = rest.get(length.saturating_mul(times)..).unwrap_or_default();
            }
            None => {
                runs.push((line, 1));
                rest = remainder;
            }
        }
    }
    runs
}

/// Counts consecutive occurrences of the first `length` lines.
fn repeats(lines: &[String], length: usize) -> usize {
    let block = lines.get(..length);
    let mut blocks = lines.chunks_exact(length);
    let times = blocks.by_ref().take_while(|other| Some(*other) == block);
    times.count()
}

#[cfg(test)]
mod tests {
    use super::runs;

    #[test]
    fn repeated_lines_and_blocks_are_collapsed() {
        let shown = |text: &str| {
            let lines: Vec<String> = text.split(' ').map(str::to_owned).collect();
            let runs: Vec<String> = runs(&lines)
                .into_iter()
                .map(|(line, times)| format!("{line}{times}"))
                .collect();
            runs.join(" ")
        };
        assert_eq!(shown("a b a c"), "a1 b1 a1 c1");
        assert_eq!(shown("x a a a b"), "x1 a3 b1");
        assert_eq!(shown("x a b a b a b y"), "x1 a3 b3 y1");
        assert_eq!(shown("a b c d e f g"), "a1 b1 c1 d1 e1 f1 g1");
    }
}
