# A steady rate. CI runs this workload with --seconds; the durations below are for a full measurement.
name: 1 topic / 4 partitions / 100 B / 50 thousand messages/s

topics: 1
partitionsPerTopic: 4
keyDistributor: NO_KEY
messageSize: 100
useRandomizedPayloads: true
randomBytesRatio: 0.5
randomizedPayloadPoolSize: 1000

subscriptionsPerTopic: 1
consumerPerSubscription: 1
producersPerTopic: 1

producerRate: 50000

consumerBacklogSizeGB: 0
warmupDurationMinutes: 1
testDurationMinutes: 5
