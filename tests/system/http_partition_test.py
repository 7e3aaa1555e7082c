"""Producing to a chosen partition over HTTP."""



from support.nodes import Node


def test_the_requested_partition_overrides_the_key(node: Node, topic: str) -> None:
    node.create_topic(topic, 3)
    path = f"/api/v3/topics/{topic}/messages?partition="
    stored = [node.http("POST", f"{path}{index}", b"order", {"Andyx-Key": "same"}) for index in range(3)]
    assert [(one["partition"], one["offset"]) for one in stored] == [(0, 0), (1, 0), (2, 0)]
    for wrong, status in (("3", 404), ("-1", 400), ("first", 400)):
        assert node.http_error("POST", path + wrong, b"order").status == status
