//! Fuzzing of ZooKeeper's packets.

use super::nodes;
use super::wire::{OpResult, Welcome, take_packet};
use crate::fuzz;
use crate::store::kv::CellName;

fn sized(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn packets() {
    let (head, stat) = (&[0; 16][..], &[1; 68][..]);
    let failed = b"\xff\xff\xff\xff\0\0\0\0\0";
    let samples = [
        [head, &sized(b"1 - {}"), stat].concat(),
        [
            head,
            &[0, 0, 0, 2],
            &sized(b"a%2F@slot:0"),
            &sized(b"b@waiter:c"),
        ]
        .concat(),
        [head, &[0, 0, 0, 5, 0, 0, 0, 0, 0], stat].concat(),
        [head, failed, &[0; 4], failed, &(-101_i32).to_be_bytes()].concat(),
    ];
    fuzz::bytes(5000, &samples, "@|%|%ff|slot:|\0\0\0\x05", |packet| {
        // The input serves as a stream, too.
        let mut read = [&sized(packet), packet].concat();
        assert_eq!(take_packet(&mut read), Ok(Some(packet.to_vec())));
        while let Ok(Some(_)) = take_packet(&mut read) {}
        Welcome::read(packet);
        let Some(reply) = OpResult::read(packet) else {
            return false;
        };
        let names = reply.names().unwrap_or_default();
        for (key, name) in names.iter().filter_map(|node| nodes::parse_node_name(node)) {
            let path = nodes::cell_path("", &key, &name);
            let node = &path[nodes::group_path("", &key).len() + 1..];
            assert_eq!(nodes::parse_node_name(node), Some((key, name)));
        }
        let cell = reply
            .node()
            .map(|(text, stat)| nodes::parse_cell(CellName::Slot(0), &text, &stat));
        reply.multi_outcome().is_some() || cell.is_some() || !names.is_empty()
    });
}
