package v1beta1

import (
	"encoding/json"

	kjson "k8s.io/apimachinery/pkg/util/json"
)

// PortList has ports and ranges of ports.
//
// +kubebuilder:object:generate=false
type PortList = []string

// UnmarshalJSON implements json.Unmarshaler, because a stored port can also be a number. It keeps the text of each port
// that is no string, so that one invalid entry does not make a whole list of pools unreadable.
//
// It ignores unknown fields, also for a strict decoder: an Unmarshaler cannot learn the options of its caller.
func (n *PoolNodes) UnmarshalJSON(data []byte) error {
	type withoutMethods PoolNodes
	return kjson.Unmarshal(quotePorts(data), (*withoutMethods)(n))
}

// quotePorts returns the JSON of PoolNodes with a string for each port. It returns data if that has no list of ports.
func quotePorts(data []byte) []byte {
	var fields map[string]json.RawMessage
	var entries []json.RawMessage
	if json.Unmarshal(data, &fields) != nil || json.Unmarshal(fields["ports"], &entries) != nil || entries == nil {
		return data
	}
	ports := make([]string, len(entries))
	for i, entry := range entries {
		if json.Unmarshal(entry, &ports[i]) != nil {
			ports[i] = string(entry)
		}
	}
	fields["ports"], _ = json.Marshal(ports) // strings and valid JSON cause no error
	data, _ = json.Marshal(fields)
	return data
}
