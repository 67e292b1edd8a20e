{{- /*
Merges the map "from" into the map "into", in place. Maps are merged by key, and lists of named items, such as containers and
volumes, by name. Any other value replaces the chart's, and null or "$delete" removes it. Helm's own merge would replace all lists.
*/}}
{{- define "raft.mergeInto" }}
{{- range $key, $new := .from }}
  {{- $old := get $.into $key }}
  {{- if or (kindIs "invalid" $new) (eq (toString $new) "$delete") }}
    {{- $_ := unset $.into $key }}
  {{- else if and (kindIs "map" $old) (kindIs "map" $new) }}
    {{- include "raft.mergeInto" (dict "into" $old "from" $new) }}
  {{- else if and (include "raft.isNamed" $old) (include "raft.isNamed" $new) }}
    {{- range $item := $new }}
      {{- $same := false }}
      {{- range $old }}{{ if eq (.name | default (.metadata).name) ($item.name | default ($item.metadata).name) }}{{ $same = . }}{{ end }}{{ end }}
      {{- /* One volume can be mounted in several places. */}}
      {{- if and $same (eq (get $same "mountPath") ($item.mountPath | default (get $same "mountPath"))) }}
        {{- include "raft.mergeInto" (dict "into" $same "from" $item) }}
      {{- else }}
        {{- $old = append $old $item }}
      {{- end }}
    {{- end }}
    {{- $_ := set $.into $key $old }}
  {{- else }}
    {{- $_ := set $.into $key $new }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "raft.isNamed" }}
{{- if and (kindIs "slice" .) . (kindIs "map" (first .)) (or (first .).name ((first .).metadata).name) }}true{{ end }}
{{- end }}

{{- /* Takes a list: YAML, and the maps to merge into it. Without any, the text keeps its comments. */}}
{{- define "raft.merged" }}
{{- if compact (rest .) }}
  {{- $result := fromYaml (first .) }}
  {{- with $result.Error }}{{ fail . }}{{ end }}
  {{- range compact (rest .) }}{{ include "raft.mergeInto" (dict "into" $result "from" (fromYaml (toYaml .))) }}{{ end }}
  {{- toYaml $result }}
{{- else }}
  {{- first . }}
{{- end }}
{{- end }}

{{- /* Takes a list: the context, and a key of the value "merge". Renders the template "raft.object.KEY" with its changes. */}}
{{- define "raft.object" }}
{{- $changes := (first .).Values.merge | default dict }}
{{- $labels := and (first .).Values.commonLabels (dict "metadata" (dict "labels" (first .).Values.commonLabels)) }}
{{- include "raft.merged" (list (include (print "raft.object." (last .)) (first .)) $labels $changes.all (get $changes (last .))) }}
{{- end }}
