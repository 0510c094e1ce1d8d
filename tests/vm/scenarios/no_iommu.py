"""A guest as clouds have them: no IOMMU, and Debian's kernel."""
import manual
import nodes
from machine import Card

MODELS = ("e1000e", "virtio", "vmxnet3", "e1000")


def a_node_without_rights_names_the_drop_in(pair, cards):
    pair.one.configure(nodes.configuration(1, [cards[0].address]))
    said = pair.guest.refusal(f"runuser -u ringroad -- ringroad-dataplane --config {pair.one.file}")
    assert "add the drop-in of tools/manual/hardware.md" in said, said


def carries_messages_on_uio(pair, cards):
    pair.start(cards, port={"mtu": 9000})
    pair.exchange()


def the_nodes_are_back_after_a_reboot(pair, cards):
    pair.start(cards)
    for node in pair.nodes:
        node.follow(manual.blocks("6. Start")[0])
    pair.guest.reboot()
    pair.exchange()


def run(rig):
    by_model = {model: [Card(model, model), Card(model, model)] for model in MODELS}
    pair = nodes.Pair(rig.boot(sum(by_model.values(), []), has_iommu=False))
    for card in pair.guest.cards:
        said = pair.bind(card)
        assert "is bound to uio_pci_generic" in said and "can reach all memory" in said, said
    rig.case(a_node_without_rights_names_the_drop_in, pair, by_model["virtio"])
    for node in pair.nodes:
        node.follow(manual.block("Without an IOMMU"))
    for model, cards in by_model.items():
        rig.case(carries_messages_on_uio, pair, cards, label=model)
    rig.case(the_nodes_are_back_after_a_reboot, pair, by_model["virtio"])
