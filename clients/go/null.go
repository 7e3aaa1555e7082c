package andyx

import "github.com/andyx/andyx/clients/go/internal/batch"

// Null returns a null payload or header value, as Kafka has them. It is an empty slice, so code that does not call
// IsNull treats it as empty. Assigning the slice keeps it null, but a copy of its bytes is empty. A nil slice is sent
// as an empty value and not as null.
func Null() []byte { return batch.Null() }

// IsNull reports whether a payload or header value is null; see Null.
func IsNull(value []byte) bool { return batch.IsNull(value) }
