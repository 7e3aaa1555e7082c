# A project of its own: it builds wherever this folder is copied to. An installed Andy X is used where
# pkg-config finds one, else subprojects/andyx.wrap fetches it.
project('andyx-examples', 'cpp')

andyx = dependency('andyx')
executable('producer', 'producer.cc', dependencies: andyx)
executable('consumer', 'consumer.cc', dependencies: andyx)
executable('worker', 'worker.cc', dependencies: andyx)
