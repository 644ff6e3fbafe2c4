use super::*;
use crate::system::keyboard::decode;

const SCREEN: Screen = Screen {
    width: 80,
    height: 24,
    color: true,
};

fn at(seconds: u64) -> Tick {
    Tick::from_boot(Duration::from_secs(seconds))
}

fn key(name: &str) -> Key {
    Key::new(name).expect("a key")
}

/// Returns a list in which the lines that begin with a capital have no key.
fn list(text: &str) -> WatchContent {
    let line = |text: &str| {
        (
            text.starts_with(char::is_lowercase).then(|| key(text)),
            text.to_owned(),
        )
    };
    WatchContent::List(text.split(' ').map(line).collect())
}

fn view_of(text: &str) -> WatchView {
    let mut view = WatchView::default();
    view.update(Ok(list(text)), at(0));
    view
}

fn fleet() -> WatchView {
    let keys: String = (1..=43).map(|number| format!(" job-{number}")).collect();
    view_of(&format!("Summary KEY{keys}"))
}

/// Types, and returns the screen with `>` in front of the selection.
fn after(view: &mut WatchView, input: &str) -> Vec<String> {
    assert!(
        decode(input)
            .into_iter()
            .all(|press| view.handle_press(press))
    );
    let bare = |line: &String| {
        without_colors(&line.replace("\x1b[7m", ">"))
            .trim_end()
            .to_owned()
    };
    view.render_frame(SCREEN, at(0)).iter().map(bare).collect()
}

#[test]
fn the_list_scrolls_below_its_header() {
    let mut view = fleet();
    for (input, row, selected, footer) in [
        ("k", 2, ">job-1", "22 more below"),
        ("j\x1b[B", 4, ">job-3", "22 more below"),
        (" ", 22, ">job-24", "19 more below"),
        ("Gj", 22, ">job-43", " "),
        ("\x1b[A", 21, ">job-42", " "),
        ("b", 2, ">job-21", "2 more below"),
        ("g", 2, ">job-1", "22 more below"),
    ] {
        let lines = after(&mut view, input);
        assert_eq!(lines[..2], ["Summary", "KEY"]);
        assert_eq!(lines[row], selected, "{lines:?}");
        assert!(lines[23].starts_with(footer), "{lines:?}");
    }
}

#[test]
fn the_selection_follows_its_key_once_it_was_moved() {
    let mut view = view_of("b c");
    view.update(Ok(list("a b c")), at(0));
    assert_eq!(after(&mut view, "j")[..3], ["a", ">b", "c"]);
    view.update(Ok(list("c a b")), at(0));
    assert_eq!(after(&mut view, "")[..3], ["c", "a", ">b"]);
    view.update(Ok(list("c a")), at(0));
    assert_eq!(after(&mut view, "")[..2], ["c", ">a"]);
}

#[test]
fn the_filter_takes_every_letter() {
    let mut view = view_of("Summary HELD a IDLE queue b");
    assert_eq!(
        after(&mut view, "/Q")[..4],
        ["Summary", "IDLE", ">queue", ""]
    );
    assert_eq!(after(&mut view, "j")[1], "No key contains \"Qj\".");
    after(&mut view, "\x7f\r\r");
    assert_eq!(view.opened_key(), Some(&key("queue")));
    assert_eq!(after(&mut view, "\x1b")[2], ">queue");
    assert_eq!(after(&mut view, "\x1b")[2], ">a");
    assert!(!view.handle_press(Press::Letter('q')));
}

#[test]
fn a_card_scrolls_and_ignores_the_late_answer_about_another_key() {
    let mut view = view_of("a b");
    after(&mut view, "\r\x1b[Dj\x1b[C");
    let text: String = (1..=30).map(|number| format!("{number}\n")).collect();
    view.update(Ok(WatchContent::Card(key("a"), text.clone())), at(0));
    assert_eq!(after(&mut view, "")[0], "b");
    view.update(Ok(WatchContent::Card(key("b"), text)), at(0));
    assert!(after(&mut view, "")[23].starts_with("7 more below"));
    assert_eq!(after(&mut view, "G")[22], "30");
    assert_eq!(after(&mut view, "k")[22], "29");
}

#[test]
fn an_old_list_says_so() {
    let mut view = view_of("report");
    assert!(
        !view
            .render_frame(SCREEN, at(2))
            .concat()
            .contains("last updated")
    );
    view.update(Err("no answer".to_owned()), at(60));
    let text = view.render_frame(SCREEN, at(65)).concat();
    for part in [
        "report",
        "no answer",
        "This list was last updated 1m 5s ago",
    ] {
        assert!(text.contains(part), "{text}");
    }
    view.update(Ok(list("report")), at(66));
    assert_eq!(view.render_frame(SCREEN, at(66))[21..23], ["", ""]);
}

#[test]
fn every_frame_fits_its_screen() {
    for (columns, height) in [(1, 1), (2, 3), (5, 4), (20, 5), (20, 6), (200, 90)] {
        let screen = Screen {
            width: columns,
            height,
            ..SCREEN
        };
        let mut view = fleet();
        view.update(Err("日本語 and more".to_owned()), at(0));
        for press in decode("jj Gk\rG\x1b/4\rG/x\r\rj\x1b") {
            view.handle_press(press);
            let frame = view.render_frame(screen, at(9));
            assert_eq!(frame.len(), height);
            assert!(
                frame
                    .iter()
                    .all(|line| width(&without_colors(line)) <= columns)
            );
            assert_eq!(frame_diff(&frame, &view.render_frame(screen, at(9))), "");
        }
    }
}

#[test]
fn a_long_command_is_written_in_one_piece() {
    let command = format!("dblock run --key a -- job{}", " --flag".repeat(20));
    let mut view = WatchView::new(Some(key("a")));
    let text = format!("  do now    {command}\nnext");
    view.update(Ok(WatchContent::Card(key("a"), text)), at(0));
    let written = frame_diff(&[], &view.render_frame(SCREEN, at(0))).replace(CONTINUATION_MARK, "");
    assert!(
        written.contains(&format!("{command}\x1b[4H\x1b[Knext")),
        "{written:?}"
    );
}
