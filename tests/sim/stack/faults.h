/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Crashes, power cuts and network failures. */
#pragma once

#include "hosts.h"

/* Picks the few kinds of fault that this seed has. */
void faults_choose(void);
/* Replaces one of them, a different one in each call. */
void faults_include(void (*kind)(void));
/* Starts a random fault in the background. It repairs itself after some seconds. */
void fault_start(uint64_t delay_ns);
/* The same, after making crashes of servers the only kind. */
void faults_strike_server(uint64_t delay_ns);
bool faults_are_over(void);
/* While this is set, fault_start does nothing. */
extern bool faults_are_suspended;
extern uint64_t client_lost_power_ns; /* when one last did, or 0 */

/* For scenarios. server_boot and host_plug end them. */
void fault_crash(unsigned host, bool is_power_loss);
