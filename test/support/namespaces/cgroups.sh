# Functions that give new namespaces cgroups of its own. Other scripts source this file.

is_cgroup_v2() { [ -e /sys/fs/cgroup/cgroup.controllers ]; }

# Prints the controllers and this process's cgroup, for each hierarchy of cgroup v1.
list_hierarchies() { awk -F: '$2 != "" { print $2, $3 }' /proc/self/cgroup; }

# Moves this process into a new cgroup with the name $1. With cgroup v1, the limits of the present cgroup still apply.
join_new_cgroup() {
  if is_cgroup_v2; then
    mkdir "/sys/fs/cgroup/$1"
    echo 0 >"/sys/fs/cgroup/$1/cgroup.procs"
    return
  fi
  while read -r controllers path; do
    parent=/sys/fs/cgroup/${controllers#name=}$path
    mkdir "$parent/$1"
    for file in cpuset.cpus cpuset.mems; do
      if [ -e "$parent/$file" ]; then cat "$parent/$file" >"$parent/$1/$file"; fi
    done
    # By default, all processes of a cgroup together get as much of a busy CPU as one process outside.
    if [ -e "$parent/cpu.shares" ]; then echo 4096 >"$parent/$1/cpu.shares"; fi
    echo 0 >"$parent/$1/cgroup.procs"
  done <<<"$(list_hierarchies)"
}

# unshare_below NAME ARGUMENT...: replaces this process with `unshare` in a new cgroup namespace, whose top is a new cgroup.
# With cgroup v2, a cgroup that has processes cannot pass controllers on. So the process moves on into a leaf before
# `unshare` can fork, because a parent outside a PID namespace could not be moved from inside.
unshare_below() {
  join_new_cgroup "$1"
  is_cgroup_v2 || exec unshare --cgroup "${@:2}"
  mkdir "/sys/fs/cgroup/$1/daemons"
  exec unshare --cgroup bash -ec 'echo 0 >"$0/cgroup.procs"; exec unshare "$@"' "/sys/fs/cgroup/$1/daemons" "${@:2}"
}

# Replaces /sys with a read-only one, in which only the cgroups of this cgroup namespace can be seen and written.
mount_own_sys() {
  if is_cgroup_v2; then hierarchies=; else hierarchies=$(list_hierarchies | cut -d' ' -f1); fi
  umount --lazy /sys
  mount -t sysfs sysfs /sys
  mount -o remount,bind,ro /sys
  if [ -z "$hierarchies" ]; then
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    sed 's/[a-z_]\+/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
    return
  fi
  mount -t tmpfs tmpfs /sys/fs/cgroup
  for controllers in $hierarchies; do
    mkdir "/sys/fs/cgroup/${controllers#name=}"
    mount -t cgroup -o "${controllers/#name=/none,name=}" cgroup "/sys/fs/cgroup/${controllers#name=}"
    if [[ $controllers = *,* ]]; then
      for controller in ${controllers//,/ }; do ln -s "$controllers" "/sys/fs/cgroup/$controller"; done
    fi
  done
}
