package v1beta1

import (
	"encoding/json"
)

// PortList has ports and ranges of ports. In JSON and YAML, a port can also be a number.
//
// +kubebuilder:validation:items:XIntOrString
// +kubebuilder:validation:items:Type=""
// +kubebuilder:validation:items:MinLength=1
// +kubebuilder:validation:items:MaxLength=11
// +kubebuilder:validation:items:Pattern=`^[1-9][0-9]*(-[1-9][0-9]*)?$`
type PortList []string

// UnmarshalJSON implements json.Unmarshaler. It keeps the text of each entry that is no string, so that one invalid
// entry does not make a whole list of pools unreadable.
func (l *PortList) UnmarshalJSON(data []byte) error {
	var entries []json.RawMessage
	if err := json.Unmarshal(data, &entries); err != nil || entries == nil {
		return err
	}
	*l = make(PortList, len(entries))
	for i, entry := range entries {
		if json.Unmarshal(entry, &(*l)[i]) != nil {
			(*l)[i] = string(entry)
		}
	}
	return nil
}
