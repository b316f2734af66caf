//! Parses `image.devices` and `image.shm_size`.

use super::raw::application::Image;
use super::read_error::quoted;
use crate::mesh::diagnostics::span::{At, Problem};

const MAX_DEVICE_BYTES: usize = 255;

pub(super) fn engine_options(image: &Image, problems: &mut Vec<Problem>) -> Vec<String> {
    let mut options = Vec::new();
    for At { value, span } in
        super::service_settings::limited("image.devices", &image.devices, problems)
    {
        if is_device(value) {
            options.push(format!("--device={value}"))
        } else {
            problems.push(Problem::new(
                *span,
                format!("invalid device {}", quoted(value)),
                "write a path like \"/dev/dri\", or a CDI name like \"nvidia.com/gpu=all\"",
            ))
        }
    }
    if let Some(At { value, span }) = &image.shm_size {
        match bytes(value) {
            Some(size) => options.push(format!("--shm-size={size}")),
            None => problems.push(Problem::new(
                *span,
                format!("invalid size {}", quoted(value)),
                "write a size like \"512m\" or \"8g\"",
            )),
        }
    }
    options
}

fn is_device(text: &str) -> bool {
    let is_plain = text
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "/_.-:=".contains(c));
    let has_form = match text.split_once('=') {
        Some((kind, name)) => {
            kind.starts_with(char::is_alphabetic) && kind.contains('/') && !name.is_empty()
        }
        None => text
            .strip_prefix("/dev/")
            .is_some_and(|name| !name.is_empty()),
    };
    is_plain && has_form && text.len() <= MAX_DEVICE_BYTES
}

fn bytes(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at_checked(text.find(|c: char| !c.is_ascii_digit())?)?;
    let shift = match unit.trim_start().to_ascii_lowercase().as_str() {
        "k" | "kb" | "kib" => 10,
        "m" | "mb" | "mib" => 20,
        "g" | "gb" | "gib" => 30,
        _ => return None,
    };
    let number: std::num::NonZeroU32 = number.parse().ok()?;
    Some(u64::from(number.get()) << shift)
}
