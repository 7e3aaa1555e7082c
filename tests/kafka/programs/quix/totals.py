"""Sums payments with Quix Streams, exactly once. The arguments are SERVERS and a folder for the state.

For each "ACCOUNT AMOUNT" in the topic payments, it writes "COUNT SUM" with the key ACCOUNT to the topic totals.
"""

import sys

from quixstreams import Application, State


def add(payment: str, state: State) -> str:
    count, total = state.get("total", (0, 0))
    count, total = count + 1, total + int(payment.split()[1])
    state.set("total", (count, total))
    return f"{count} {total}"


def main(servers: str, state_folder: str) -> None:
    app = Application(
        broker_address=servers,
        consumer_group="totals",
        auto_offset_reset="earliest",
        processing_guarantee="exactly-once",
        state_dir=state_folder,
        commit_interval=1,
        # These let a restarted process take over sooner than the defaults of 45 s and 60 s.
        consumer_extra_config={"session.timeout.ms": 10_000},
        producer_extra_config={"transaction.timeout.ms": 30_000},
    )
    payments = app.dataframe(app.topic("payments", value_deserializer="str"))
    accounts = payments.group_by(lambda payment: payment.split()[0], name="account")
    accounts.apply(add, stateful=True).to_topic(app.topic("totals", key_serializer="str", value_serializer="str"))
    app.run()


if __name__ == "__main__":
    main(*sys.argv[1:])
