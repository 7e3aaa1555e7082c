"""Sets of offsets, against sets of numbers."""

import random

from harness.seeds import seed

from andyx.offsets import OffsetSet, count_of, join, ranges_of


def numbers(ranges):
    return {n for first, last in ranges for n in range(first, last + 1)}


def test_offset_sets_behave_like_sets():
    chance = random.Random(seed())
    for _ in range(300):
        held, model = OffsetSet(), set()
        for _ in range(40):
            first = chance.randrange(60)
            last = first + chance.randrange(12)
            these = set(range(first, last + 1))
            if chance.random() < 0.6:
                held.add(first, last)
                model |= these
            else:
                held.remove(first, last)
                model -= these
            ranges = list(held)
            assert numbers(ranges) == model
            assert join(ranges) == ranges  # apart, rising
            assert bool(held) == bool(model)
            probe = chance.randrange(60), chance.randrange(60, 72)
            within = set(range(probe[0], probe[1] + 1))
            assert numbers(held.common(*probe)) == model & within
            assert numbers(held.others(*probe)) == within - model
            assert (probe[0] in held) == (probe[0] in model)


def test_offsets_become_the_fewest_ranges():
    assert ranges_of([]) == []
    assert ranges_of([5, 6, 7]) == [(5, 7)]
    assert ranges_of([7, 5, 5, 6, 9, 1]) == [(1, 1), (5, 7), (9, 9)]
    assert ranges_of([3, 2, 3]) == [(2, 3)]
    assert count_of([(1, 1), (5, 7)]) == 4
    assert join([(5, 7), (1, 2), (3, 3), (6, 9)]) == [(1, 3), (5, 9)]
