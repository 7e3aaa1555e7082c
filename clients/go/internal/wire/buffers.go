package wire

import "sync"

const (
	minReusedBytes = 256 << 10
	roundedBytes   = 64 << 10 // so that frames of similar size fit into each other's buffers
)

var releasedBuffers sync.Pool // of *[]byte

// NewBuffer returns memory for a received frame. A large frame reuses a released buffer of similar size if there is
// one, because clearing and collecting new memory costs more than reading the frame.
func NewBuffer(size int) []byte {
	if size < minReusedBytes {
		return make([]byte, size)
	}
	if released, _ := releasedBuffers.Get().(*[]byte); released != nil && size <= cap(*released) && cap(*released) <= 2*size {
		return (*released)[:size]
	}
	return make([]byte, size, (size+roundedBytes-1)/roundedBytes*roundedBytes)
}

// Release makes the memory of the frame available for later frames. Nothing may refer to Batches afterwards.
func (r *ReadReply) Release() {
	if frame := r.frame; len(frame) >= minReusedBytes {
		releasedBuffers.Put(&frame)
	}
	r.frame, r.Batches = nil, nil
}
