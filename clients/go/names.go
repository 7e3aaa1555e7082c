package andyx

import "strings"

const (
	scheme            = "andyx://"
	maxNameBytes      = 128
	maxTopicNameBytes = 249 // of the last part of a path, as in Kafka
)

func checkName(name, what string) *Error {
	if strings.HasPrefix(name, ".") && len(name) <= maxNameBytes {
		return fail(ErrBadName, "%s %q starts with a dot", what, name)
	}
	return checkCharacters(name, what, maxNameBytes)
}

// checkTopicName checks the last part of a topic's path, which can be any name that Kafka accepts.
func checkTopicName(name, what string) *Error {
	if name == "." || name == ".." {
		return fail(ErrBadName, "%s %q is reserved", what, name)
	}
	return checkCharacters(name, what, maxTopicNameBytes)
}

func checkCharacters(name, what string, maxBytes int) *Error {
	if name == "" {
		return fail(ErrBadName, "%s is empty", what)
	}
	if len(name) > maxBytes {
		return fail(ErrBadName, "%s has %d bytes, but the limit is %d", what, len(name), maxBytes)
	}
	for _, letter := range []byte(name) {
		switch {
		case letter >= 'a' && letter <= 'z', letter >= 'A' && letter <= 'Z', letter >= '0' && letter <= '9',
			letter == '.', letter == '_', letter == '-':
		default:
			return fail(ErrBadName, "%s %q contains a character other than A-Z a-z 0-9 . _ -", what, name)
		}
	}
	return nil
}

// The full path of a topic: tenant/product/component/topic.
func topicPath(topic string) (string, *Error) {
	text, hasScheme := strings.CutPrefix(topic, scheme)
	parts := strings.Split(text, "/")
	if len(parts) == 1 && !hasScheme {
		if err := checkTopicName(text, "the topic name"); err != nil {
			return "", err
		}
		return "default/default/default/" + text, nil
	}
	if len(parts) != 4 {
		return "", fail(ErrBadName, "the topic name %.160q has %s instead of 4", topic, counted(uint64(len(parts)), "part"))
	}
	for i, level := range []string{"tenant", "product", "component"} {
		if err := checkName(parts[i], "the "+level+" of a topic name"); err != nil {
			return "", err
		}
	}
	if err := checkTopicName(parts[3], "the topic of a topic name"); err != nil {
		return "", err
	}
	return text, nil
}
