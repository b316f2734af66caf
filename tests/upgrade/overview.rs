//! The overview of `grid status` needs no push after an upgrade.

use super::Fixture;

fn overview(release: &str, directory: &str) -> String {
    let fixture = Fixture::unpack_at(release, &format!("/tmp/grid-upgrade-{directory}"));
    let shown = fixture.grid(&["status", "--format", "overview"]).stdout();
    shown
        .split(' ')
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn stores_of_earlier_releases_show_their_services_and_pushes() {
    require!("faketime");
    for (release, directory, expected) in [
        (
            "de2d415",
            "fixture",
            [
                "borealis current billing, site 1 ",
                "billing earlier 1 of 1 accounts, broker",
            ],
        ),
        (
            "9ff5d30",
            "deployments",
            [
                "api push 5 1 of 3 mysql\napi push 1 2 of 3",
                "shop push 2 3 of 3",
            ],
        ),
        (
            "30900c1-data",
            "data",
            ["two waits moved 2 ", "moving push 1 0 of 1\n still on one"],
        ),
        (
            "30c51789-handovers",
            "handovers",
            ["ago maria", "market not sent 0 of 1 db http://shop.example"],
        ),
    ] {
        let shown = overview(release, directory);
        assert!(
            expected.iter().all(|part| shown.contains(part)),
            "{release}:\n{shown}"
        );
    }
}
