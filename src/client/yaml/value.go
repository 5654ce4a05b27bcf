package yaml

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"quoin.dev/pkg/input"
)

var errWantList = errors.New("want a list of strings")

// set puts a value into a field, given by a pointer to it.
func set(field any, v input.Node) (err error) {
	if list, isList := field.(*[]string); isList {
		*list, err = stringList(v)
		return err
	}
	if v.Kind != input.Scalar {
		return errors.New("want a single value")
	}
	switch field := field.(type) {
	case *string:
		*field = v.Text
	case *bool:
		*field, err = input.Bool(v.Text)
	case *int:
		var n int64
		n, err = strconv.ParseInt(input.Integer(v.Text), 0, strconv.IntSize)
		*field = int(n)
	case *uint:
		var n uint64
		n, err = strconv.ParseUint(input.Integer(v.Text), 0, strconv.IntSize)
		*field = uint(n)
	case *float64:
		*field, err = strconv.ParseFloat(v.Text, 64)
	case *time.Duration:
		*field, err = parseDuration(v.Text)
	default:
		err = errors.New("it can only be set in code")
	}
	return err
}

// stringList returns the items of a list. It treats a scalar as a list of one.
func stringList(v input.Node) ([]string, error) {
	switch v.Kind {
	case input.Scalar:
		return []string{v.Text}, nil
	case input.Mapping:
		return nil, errWantList
	}
	out := make([]string, len(v.Items))
	for i, item := range v.Items {
		if item.Kind != input.Scalar {
			return nil, errWantList
		}
		out[i] = item.Text
	}
	return out, nil
}

// parseDuration parses a duration or a number of nanoseconds. It rejects a number so small that another unit must be meant.
func parseDuration(text string) (time.Duration, error) {
	n, err := strconv.ParseInt(input.Integer(text), 0, 64)
	if err != nil {
		return time.ParseDuration(text)
	}
	if d := time.Duration(n); d <= 0 || d >= time.Microsecond {
		return d, nil
	}
	return 0, fmt.Errorf("%s means nanoseconds; add a unit, as in %ss", text, text)
}
